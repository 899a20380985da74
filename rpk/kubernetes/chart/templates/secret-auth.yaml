{{- /* Kept on uninstall, like the volumes, whose data is unusable without it. */}}
{{- if not .Values.auth.secretName }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (include "rpk.authSecret" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" (include "rpk.authSecret" .) "component" "broker" "annotations" (dict "helm.sh/resource-policy" "keep")) | nindent 2 }}
data:
  password: {{ get $old "password" | default (randAlphaNum 32 | b64enc) }}
  join-secret: {{ get $old "join-secret" | default (randAlphaNum 64 | b64enc) }}
{{- end }}
