{{- if .Values.metrics.podMonitor }}
{{- $user := printf "%s-metrics" .Release.Name }}
{{- /* The operator generates the Secret of a User under this name. */}}
{{- $secret := printf "%s-user-%s" .Release.Name $user }}
apiVersion: rpk.internal/v1alpha1
kind: User
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" $user "component" "metrics") | nindent 2 }}
spec:
  cluster: {{ .Release.Name }}
  # An uninstall removes the operator too, so nothing would remove the finalizer of another policy.
  deletionPolicy: Retain
  acls:
    - {cluster: true, operations: [describe]}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" $.Release.Name "component" "broker" "labels" .Values.metrics.labels) | nindent 2 }}
spec:
  selector:
    matchLabels: {{ include "rpk.labels" (list . "broker") }}
  podMetricsEndpoints:
    - port: admin
      path: /public_metrics
      scheme: https
      basicAuth:
        username: {name: {{ $secret }}, key: username}
        password: {name: {{ $secret }}, key: password}
      tlsConfig:
        serverName: {{ .Release.Name }}-0.{{ include "rpk.domain" . }}
        ca:
          secret: {name: {{ include "rpk.tlsSecret" . }}, key: ca.crt}
{{- end }}
