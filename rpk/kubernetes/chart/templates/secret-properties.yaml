{{- with (include "rpk.properties" . | fromJson).inline }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" (printf "%s-properties" $.Release.Name) "component" "broker") | nindent 2 }}
data:
  {{- range $name, $value := . }}
  {{ $name }}: {{ b64enc $value | quote }}
  {{- end }}
{{- end }}
