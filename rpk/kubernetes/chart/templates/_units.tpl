{{/* Sizes and durations, as rpk/config/sizes.py and durations.py read them in a cluster file. */}}

{{/* Returns bytes. Takes (list PROPERTY TEXT). */}}
{{- define "rpk.size" -}}
{{- $text := last . | lower }}
{{- $bytes := regexFind "^[0-9.]+" $text | float64 }}
{{- range until (get (dict "k" 1 "m" 2 "g" 3 "t" 4 "p" 5) (regexFind "[kmgtp]" $text) | int) }}
{{- $bytes = mulf $bytes (ternary 1024 1000 (contains "i" $text)) }}
{{- end }}
{{- if or (not (regexMatch "^[0-9]+(\\.[0-9]+)? *([kmgtp]i?b?|b)$" $text)) (gt $bytes 9e18) }}
{{- fail (printf "clusterProperties.%s is %s, which is not a size: use a number of bytes, 500MB or 1GiB" (first .) (last .)) }}
{{- end }}
{{- int64 $bytes }}
{{- end }}

{{/* Returns a number of UNIT, which is ms or s. Takes (list PROPERTY TEXT UNIT). */}}
{{- define "rpk.duration" -}}
{{- $text := index . 1 }}
{{- $milliseconds := dict }}
{{- range $names, $factor := dict "ns" 0.000001 "us µs μs" 0.001 "ms" 1 "s sec secs second seconds" 1000
  "m min mins minute minutes" 60000 "h hr hrs hour hours" 3600000 "d day days" 86400000 "w week weeks" 604800000 }}
{{- range splitList " " $names }}{{ $_ := set $milliseconds . $factor }}{{ end }}
{{- end }}
{{- $part := "([0-9]+\\.?[0-9]*|\\.[0-9]+) ?[a-zµμ]+ ?" }}
{{- $valid := regexMatch (printf "^\\+?(%s)+$" $part) $text }}
{{- $total := 0.0 }}
{{- range regexFindAll $part $text -1 }}
{{- $factor := get $milliseconds (regexFind "[a-zµμ]+" .) }}
{{- $valid = and $valid $factor }}
{{- $total = addf $total (mulf (regexFind "[0-9.]+" .) $factor) }}
{{- end }}
{{- $count := divf $total (get $milliseconds (last .)) }}
{{- if or (not $valid) (gt $total 1e13) (ne $count (floor $count)) }}
{{- fail (printf "clusterProperties.%s is %s, which is not a duration in whole %s: use a value such as 10s, 1h30m or 7d" (first .) $text (last .)) }}
{{- end }}
{{- int64 $count }}
{{- end }}

{{/* Returns the bytes of a Kubernetes quantity. The API server rewrites them, for example 1024Mi as 1Gi. */}}
{{- define "rpk.quantity" -}}
{{- $text := toString . }}
{{- $suffix := regexFind "[kKMGTPE]i?$|m$" $text }}
{{- $bytes := trimSuffix $suffix $text | float64 }}
{{- range until (get (dict "k" 1 "K" 1 "M" 2 "G" 3 "T" 4 "P" 5 "E" 6) (trimSuffix "i" $suffix) | int) }}
{{- $bytes = mulf $bytes (ternary 1024 1000 (hasSuffix "i" $suffix)) }}
{{- end }}
{{- ternary (divf $bytes 1000) $bytes (eq $suffix "m") | ceil | int64 }}
{{- end }}
