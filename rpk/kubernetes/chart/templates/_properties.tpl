{{/*
Sorts the cluster properties. Returns JSON with "values" (not secret), "secrets" (references to Secrets) and
"inline" (secret values given in clusterProperties, for the chart's own Secret).
*/}}
{{- define "rpk.properties" -}}
{{- $secretNames := (.Files.Get "files/property-types.yaml" | fromYaml).secret }}
{{- $values := dict }}
{{- $inline := dict }}
{{- $secrets := .Values.clusterPropertySecrets | default dict | deepCopy }}
{{- range $name, $value := .Values.clusterProperties }}
{{- $text := ternary $value (toJson $value) (kindIs "string" $value) }}
{{- if hasKey $secrets $name }}
{{- fail (printf "%s is in both clusterProperties and clusterPropertySecrets: remove one" $name) }}
{{- else if and $value (or (has $name $secretNames) (regexMatch "^[a-z]+://[^/@]*:[^/@]*@" $text)) }}
{{- $_ := set $inline $name $text }}
{{- $_ := set $secrets $name (dict "name" (printf "%s-properties" $.Release.Name) "key" $name) }}
{{- else }}
{{- $_ := set $values $name $value }}
{{- end }}
{{- end }}
{{- dict "values" $values "secrets" $secrets "inline" $inline | toJson }}
{{- end }}

{{/* The properties of the first start, as plain numbers: the broker reads no units. Takes (list $ VALUES). */}}
{{- define "rpk.bootstrapYaml" -}}
{{- $root := first . }}
{{- $result := dict "enable_sasl" true "admin_api_require_auth" true }}
{{- $types := dict }}
{{- range $type, $names := $root.Files.Get "files/property-types.yaml" | fromYaml }}
{{- range $names }}{{ $_ := set $types . $type }}{{ end }}
{{- end }}
{{- range $name, $value := last . }}
{{- $type := get $types $name }}
{{- $text := ternary $value (toJson $value) (kindIs "string" $value) | trim }}
{{- if or (eq $text "null") (has $type (list "" "secret")) }}
{{- else if eq $type "boolean" }}
{{- if not (regexMatch "^(?i:true|false|yes|no|on|off|y|n|1|0)$" $text) }}
{{- fail (printf "clusterProperties.%s is %s, which is not a boolean: use true or false" $name $text) }}
{{- end }}
{{- $value = regexMatch "^(?i:true|yes|on|y|1)$" $text }}
{{- else if regexMatch "^[-+]?(0x[0-9a-fA-F_]+|0o[0-7_]+|[0-9][0-9_]*)$" $text }}
{{- else if and (regexMatch "^[-+]?[0-9.]+([eE][-+]?[0-9]+)?$" $text) (eq (floor $text) (float64 $text)) }}
{{- else if eq $type "integer" }}
{{- fail (printf "clusterProperties.%s is %s, which is not an integer: use one without a unit" $name $text) }}
{{- else if eq $type "bytes" }}
{{- $value = include "rpk.size" (list $name $text) | int64 }}
{{- else }}
{{- $value = include "rpk.duration" (list $name $text $type) | int64 }}
{{- end }}
{{- $_ := set $result $name $value }}
{{- end }}
{{- $superusers := $result.superusers | default list }}
{{- if not (kindIs "slice" $superusers) }}
{{- fail "clusterProperties.superusers is not a list: write [a, b], or {a,b} with --set" }}
{{- end }}
{{- set $result "superusers" (append $superusers "admin" | uniq) | toJson }}
{{- end }}
