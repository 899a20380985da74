apiVersion: v1
kind: Service
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" $.Release.Name "component" "broker" "labels" (.Values.service).labels "annotations" (.Values.service).annotations) | nindent 2 }}
spec:
  clusterIP: None
  # Brokers must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {{ include "rpk.labels" (list . "broker") }}
  ports:
    - {name: kafka, port: 9092}
    - {name: admin, port: 9644}
    - {name: registry, port: 8081}
