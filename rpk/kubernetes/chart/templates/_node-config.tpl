{{/* The brokers' redpanda.yaml, without the addresses, which are flags. */}}
{{- define "rpk.redpandaYaml" -}}
{{- $tls := dict "enabled" true "cert_file" "/etc/tls/tls.crt" "key_file" "/etc/tls/tls.key" }}
{{- $internal := merge (dict "name" "internal") $tls }}
{{- $kafka := list $internal }}
{{- if .Values.external.domain }}
{{- $external := dict "name" "external" }}
{{- if (.Values.external.tls).secretName }}
{{- $external = merge $external (dict "cert_file" "/etc/tls-external/tls.crt" "key_file" "/etc/tls-external/tls.key") }}
{{- end }}
{{- $kafka = append $kafka (merge $external $tls) }}
{{- end }}
{{- $own := dict
  "data_directory" "/var/lib/redpanda/data"
  "join_secret_file" "/etc/auth/join-secret"
  "admin" (list (dict "name" "internal" "address" "0.0.0.0" "port" 9644))
  "admin_api_tls" (list $internal)
  "kafka_api_tls" $kafka
  "rpc_server_tls" (merge (dict "truststore_file" "/etc/tls/ca.crt" "require_client_auth" true) $tls) }}
{{- $flags := list "node_id" "seed_servers" "rpc_server" "advertised_rpc_api" "kafka_api" "advertised_kafka_api" }}
{{- range concat (keys $own) $flags }}
{{- if hasKey $.Values.nodeProperties . }}
{{- fail (printf "nodeProperties.%s is set by the chart: remove it" .) }}
{{- end }}
{{- end }}
{{- dict
  "redpanda" (merge $own .Values.nodeProperties)
  "schema_registry" (dict
    "schema_registry_api" (list (dict "name" "internal" "address" "0.0.0.0" "port" 8081))
    "schema_registry_api_tls" (list $internal)) | toJson }}
{{- end }}
