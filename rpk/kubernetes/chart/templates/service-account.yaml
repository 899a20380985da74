apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" $.Release.Name "component" "broker" "annotations" (.Values.serviceAccount).annotations) | nindent 2 }}
automountServiceAccountToken: false
