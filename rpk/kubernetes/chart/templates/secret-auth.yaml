{{- /*
A hook, so that the Secret belongs to no revision: a rollback does not bring back an earlier password, and an uninstall keeps
the Secret, like the volumes, whose data is unusable without it.
*/}}
{{- if not .Values.auth.secretName }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (include "rpk.authSecret" .)).data | default dict }}
{{- if not (and (get $old "password") (get $old "join-secret")) }}
{{- $annotations := dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/resource-policy" "keep" }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" (include "rpk.authSecret" .) "component" "broker" "annotations" $annotations) | nindent 2 }}
data:
  password: {{ get $old "password" | default (randAlphaNum 32 | b64enc) }}
  join-secret: {{ get $old "join-secret" | default (randAlphaNum 64 | b64enc) }}
{{- end }}
{{- end }}
