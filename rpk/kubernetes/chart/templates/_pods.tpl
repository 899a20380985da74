{{/* Parts of the pod templates. COMPONENT_VALUES is .Values for the brokers, else .Values.operator or .Values.console. */}}

{{/* Takes (list $ COMPONENT_VALUES). */}}
{{- define "rpk.pod" -}}
{{- $values := (first .).Values }}
{{- $own := last . }}
{{- $security := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if not ($values.openshift).enabled }}
{{- $security = merge $security (dict "runAsUser" 101 "runAsGroup" 101 "fsGroup" 101) }}
{{- end -}}
enableServiceLinks: false
imagePullSecrets: {{ toJson $values.imagePullSecrets }}
nodeSelector: {{ $own.nodeSelector | default $values.nodeSelector | toJson }}
tolerations: {{ $own.tolerations | default $values.tolerations | toJson }}
{{- with $own.priorityClassName | default $values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
securityContext: {{ include "rpk.override" (list $security $values.podSecurityContext) }}
{{- end }}

{{/* Takes (list $ COMPONENT_VALUES). */}}
{{- define "rpk.container" -}}
{{- $values := (first .).Values }}
{{- $security := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
image: {{ quote $values.image }}
imagePullPolicy: {{ $values.imagePullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {{ include "rpk.override" (list $security $values.containerSecurityContext) }}
resources: {{ (last .).resources | default dict | toJson }}
{{- end }}

{{/* Replaces top-level keys, also with false or 0. Takes (list DEFAULTS OVERRIDES). */}}
{{- define "rpk.override" -}}
{{- $result := first . }}
{{- range $key, $value := last . }}
{{- $_ := set $result $key $value }}
{{- end }}
{{- toJson $result }}
{{- end }}

{{/* The user's list items, to follow the chart's. Takes a list, which may be empty. */}}
{{- define "rpk.extra" -}}
{{- range . }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* The user's affinity, with the rule of oneBrokerPerNode added. */}}
{{- define "rpk.brokerAffinity" -}}
{{- $affinity := .Values.affinity | default dict | deepCopy }}
{{- if .Values.oneBrokerPerNode }}
{{- $key := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $selector := dict "matchLabels" (include "rpk.labels" (list . "broker") | fromJson) }}
{{- $anti := $affinity.podAntiAffinity | default dict }}
{{- $_ := set $anti $key (append (get $anti $key | default list) (dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector)) }}
{{- $_ := set $affinity "podAntiAffinity" $anti }}
{{- end }}
{{- toJson $affinity }}
{{- end }}

{{/* The environment variables that point rpk at the cluster. */}}
{{- define "rpk.addresses" -}}
- {name: HOME, value: /tmp}
- {name: RPK_BROKERS, value: {{ include "rpk.seeds" (list . 9092) | quote }}}
- {name: RPK_ADMIN_HOSTS, value: {{ include "rpk.seeds" (list . 9644) | quote }}}
- {name: RPK_REGISTRY_HOSTS, value: {{ include "rpk.seeds" (list . 8081) | quote }}}
{{- range list "RPK" "RPK_ADMIN" "RPK_REGISTRY" }}
- {name: {{ . }}_TLS_ENABLED, value: "true"}
- {name: {{ . }}_TLS_CA, value: /etc/tls/ca.crt}
{{- end }}
{{- end }}

{{- define "rpk.superuser" -}}
- {name: RPK_USER, value: admin}
- name: RPK_PASS
  valueFrom:
    secretKeyRef: {name: {{ include "rpk.authSecret" . }}, key: password}
{{- end }}

{{/* Takes (list $ KEY…), so that no pod gets a key that it does not need. */}}
{{- define "rpk.tlsVolume" -}}
- name: tls
  secret:
    secretName: {{ include "rpk.tlsSecret" (first .) }}
    defaultMode: 0440
    items:
    {{- range rest . }}
      - {key: {{ . }}, path: {{ . }}}
    {{- end }}
{{- end }}
