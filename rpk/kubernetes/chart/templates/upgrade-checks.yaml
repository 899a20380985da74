{{- /* Refuses changes that the installed release cannot take, before any object changes. This template renders no object. */}}
{{- $namespace := .Release.Namespace }}
{{- $set := lookup "apps/v1" "StatefulSet" $namespace .Release.Name }}
{{- if $set }}
{{- $claim := (first $set.spec.volumeClaimTemplates).spec }}
{{- $size := $claim.resources.requests.storage }}
{{- $class := $claim.storageClassName | default "" }}
{{- if or (ne (include "rpk.quantity" $size) (include "rpk.quantity" .Values.storage.size)) (ne $class (.Values.storage.className | default "")) }}
{{- fail (printf "the StatefulSet has storage.size=%s and storage.className=%q, which cannot change: keep them, or see \"Grow the volumes\" in docs/kubernetes.md" $size $class) }}
{{- end }}
{{- $domain := get ($set.metadata.annotations | default dict) "rpk.internal/domain" }}
{{- if and $domain (ne $domain (include "rpk.domain" .)) }}
{{- fail (printf "clusterDomain cannot change, because the brokers know each other under %s: restore it" $domain) }}
{{- end }}

{{- /* Templates cannot verify signatures. The operator does, before it restarts a broker. */}}
{{- range $set.spec.template.spec.volumes }}
{{- if and (eq .name "tls") (ne .secret.secretName (include "rpk.tlsSecret" $)) }}
{{- $old := (lookup "v1" "Secret" $namespace .secret.secretName).data }}
{{- $new := (lookup "v1" "Secret" $namespace (include "rpk.tlsSecret" $)).data | default dict }}
{{- if and $old (or $new (not $.Values.tls.secretName)) }}
{{- $trusted := regexReplaceAll "\\s" (get $new "ca.crt" | b64dec) "" }}
{{- $shared := false }}
{{- range regexFindAll "[A-Za-z0-9+/=]{100,}" (regexReplaceAll "\\s" (get $old "ca.crt" | b64dec) "") -1 }}
{{- $shared = or $shared (contains . $trusted) }}
{{- end }}
{{- if not $shared }}
{{- fail (printf "the Secrets %s and %s have no CA in common, so a restarted broker could not rejoin: see \"Change the CA\" in docs/kubernetes.md" .secret.secretName (include "rpk.tlsSecret" $)) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- else if lookup "v1" "Pod" $namespace (printf "%s-1" .Release.Name) }}
{{- if not (lookup "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicyBinding" "" "brokers.rpk.internal") }}
{{- fail "a new StatefulSet would delete the running brokers, because the admission policy is missing: run kubectl apply -f rpk/kubernetes/chart/crds first" }}
{{- end }}
{{- end }}
