{{/*
Names and metadata. Templates read values that chart 0.1 lacks as (.Values.a).b, because helm upgrade --reuse-values
leaves their defaults out.
*/}}

{{- define "rpk.domain" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "rpk.tlsSecret" -}}
{{ .Values.tls.secretName | default (printf "%s-tls" .Release.Name) }}
{{- end }}

{{- define "rpk.authSecret" -}}
{{ .Values.auth.secretName | default (printf "%s-auth" .Release.Name) }}
{{- end }}

{{/* The selector labels, which are immutable. Takes (list $ COMPONENT). */}}
{{- define "rpk.labels" -}}
{{ dict "app.kubernetes.io/name" "rpk" "app.kubernetes.io/instance" (first .).Release.Name "app.kubernetes.io/component" (last .) | toJson }}
{{- end }}

{{/* The first three brokers, which a scale-down removes last. Takes (list $ PORT). */}}
{{- define "rpk.seeds" -}}
{{- $root := first . }}
{{- $port := last . }}
{{- range until (int (min 3 $root.Values.replicas)) }}
{{- if . }},{{ end }}{{ $root.Release.Name }}-{{ . }}.{{ include "rpk.domain" $root }}:{{ $port }}
{{- end }}
{{- end }}

{{/* Labels and annotations; the chart's own take precedence. Takes a dict of root, component, labels and annotations. */}}
{{- define "rpk.labelsAndAnnotations" -}}
{{- $selector := include "rpk.labels" (list .root .component) | fromJson -}}
labels: {{ mergeOverwrite (dict) (.root.Values.commonLabels | default dict) (.labels | default dict) $selector | toJson }}
{{- with mergeOverwrite (dict) (.root.Values.commonAnnotations | default dict) (.annotations | default dict) }}
annotations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* The metadata of a namespaced object. Takes the dict of rpk.labelsAndAnnotations, with a name. */}}
{{- define "rpk.metadata" -}}
name: {{ quote .name }}
namespace: {{ quote .root.Release.Namespace }}
{{ include "rpk.labelsAndAnnotations" . }}
{{- end }}
