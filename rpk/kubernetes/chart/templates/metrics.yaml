{{- if .Values.metrics.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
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
