{{- $properties := include "rpk.properties" . | fromJson }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" $.Release.Name "component" "broker") | nindent 2 }}
data:
  redpanda.yaml: {{ include "rpk.redpandaYaml" . | quote }}
  bootstrap.yaml: {{ include "rpk.bootstrapYaml" (list . $properties.values) | quote }}
  # The operator applies these to the running cluster.
  cluster-properties.json: {{ pick $properties "values" "secrets" | toJson | quote }}
