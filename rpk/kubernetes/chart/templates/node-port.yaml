{{- if and .Values.external.domain (eq (.Values.external.type | default "NodePort") "NodePort") }}
apiVersion: v1
kind: Service
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" (printf "%s-external" $.Release.Name) "component" "broker" "labels" .Values.external.labels "annotations" .Values.external.annotations) | nindent 2 }}
spec:
  type: NodePort
  # Route only to the broker on the addressed node, because Kafka clients connect to specific brokers.
  externalTrafficPolicy: Local
  publishNotReadyAddresses: true
  selector: {{ include "rpk.labels" (list . "broker") }}
  ports:
    - {name: kafka, port: 9094, nodePort: {{ int .Values.external.nodePort }}}
{{- end }}
