{{- if .Values.external.domain }}
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-external
spec:
  type: NodePort
  # A client must reach the broker that it asked for: the one on that node.
  externalTrafficPolicy: Local
  publishNotReadyAddresses: true
  selector: {{ include "rpk.labels" (list . "broker") }}
  ports:
    - {name: kafka, port: 9094, nodePort: {{ int .Values.external.nodePort }}}
{{- end }}
