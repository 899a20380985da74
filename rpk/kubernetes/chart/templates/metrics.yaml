{{- if .Values.metrics.podMonitor }}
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
      tlsConfig:
        serverName: {{ .Release.Name }}-0.{{ include "rpk.domain" . }}
        ca:
          secret: {name: {{ include "rpk.tlsSecret" . }}, key: ca.crt}
{{- end }}
