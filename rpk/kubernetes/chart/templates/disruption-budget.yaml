apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" $.Release.Name "component" "broker") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "rpk.labels" (list . "broker") }}
