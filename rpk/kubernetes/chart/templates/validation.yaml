{{- /* Checks that values.schema.json cannot express. This template renders no object. */}}
{{- $balanced := eq (.Values.external.type | default "NodePort") "LoadBalancer" }}
{{- if and (not .Values.external.domain) (or $balanced (.Values.external.tls).secretName) }}
{{- fail "external.type and external.tls need external.domain, under which the brokers advertise themselves: set it" }}
{{- end }}
{{- if and .Values.external.domain (not $balanced) (not .Values.oneBrokerPerNode) }}
{{- fail "external.domain needs oneBrokerPerNode, because a node's port leads to one broker: enable it, or set external.type=LoadBalancer" }}
{{- end }}
{{- if or (not (regexMatch "^[a-z][-a-z0-9]*$" .Release.Name)) (has .Release.Name (splitList " " "y n yes no on off true false null")) }}
{{- fail "the release name names a Service: start it with a letter, and use no dots and no YAML keyword such as on" }}
{{- end }}
{{- if gt (len .Release.Name) 45 }}
{{- fail "the release name is longer than 45 characters, which the labels of its pods cannot hold" }}
{{- end }}
{{- $variables := list "POD" "POD_ID" "RP_BOOTSTRAP_USER" }}
{{- range printf "%s\n%s" (include "rpk.addresses" .) (include "rpk.superuser" .) | fromYamlArray }}
{{- $variables = append $variables .name }}
{{- end }}
{{- range $prefix, $own := dict "" .Values "operator." .Values.operator "console." .Values.console }}
{{- range $own.extraEnv }}
{{- if has .name $variables }}
{{- fail (printf "%sextraEnv has %s, which the chart sets: remove it" $prefix .name) }}
{{- end }}
{{- end }}
{{- range $own.extraVolumes }}
{{- if has .name (list "data" "etc" "tmp" "config" "auth" "tls" "tls-external" "secret-properties" "api-access") }}
{{- fail (printf "%sextraVolumes has %s, which is a volume of the chart: rename it" $prefix .name) }}
{{- end }}
{{- end }}
{{- end }}
