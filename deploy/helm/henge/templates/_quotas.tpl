{{- /*
The file of --quota-file, as JSON. Refuses what src/status/quotas.ts would, except sizes that exceed the cluster's
memory: only the nodes know that.
*/}}
{{- define "henge.quotas" }}
{{- $quotas := .Values.quotas | default list }}
{{- $form := `write for instance quotas: [{ prefix: "shop:", min: 30%, max: 2gb }]` }}
{{- if not (kindIs "slice" $quotas) }}{{ fail (printf "quotas must be a list; %s" $form) }}{{ end }}
{{- if gt (len $quotas) 64 }}{{ fail (printf "A cluster has at most 64 quotas, not %d" (len $quotas)) }}{{ end }}
{{- $prefixes := list }}
{{- $reserved := 0.0 }}
{{- range $at, $quota := $quotas }}
{{- $path := printf "quotas[%d]" $at }}
{{- if not (and (kindIs "map" $quota) (kindIs "string" $quota.prefix) $quota.prefix) }}
{{- fail (printf "%s needs a prefix in quotes; %s" $path $form) }}
{{- end }}
{{- with omit $quota "prefix" "min" "max" | keys }}{{ fail (printf "There is no value %s.%s; %s" $path (first .) $form) }}{{ end }}
{{- if gt (len $quota.prefix) 200 }}{{ fail (printf "%s.prefix has more than 200 bytes" $path) }}{{ end }}
{{- if contains "*" $quota.prefix }}{{ fail (printf "%s.prefix is literal: give the part before the *" $path) }}{{ end }}
{{- with regexFind `^\(other\)$|^\(db\d+\):|\\x([0189a-f][\da-f]|7f)` $quota.prefix }}
{{- fail (printf "%s.prefix is literal: only henge usage writes %s" $path .) }}
{{- end }}
{{- if has $quota.prefix $prefixes }}{{ fail (printf "%s: %q is listed twice" $path $quota.prefix) }}{{ end }}
{{- $prefixes = append $prefixes $quota.prefix }}
{{- $min := include "henge.quotaLimit" (list (print $path ".min") $quota.min) | fromJson }}
{{- $max := include "henge.quotaLimit" (list (print $path ".max") $quota.max) | fromJson }}
{{- if not (or $min $max) }}{{ fail (printf "%s needs min, max or both" $path) }}{{ end }}
{{- range $unit, $least := $min }}
{{- if gt $least (get $max $unit | default $least) }}{{ fail (printf "%s: min is above max" $path) }}{{ end }}
{{- end }}
{{- $reserved = addf $reserved ($min.percent | default 0) }}
{{- end }}
{{- if gt $reserved 100.0 }}{{ fail (printf "The minimums of quotas add up to %v%%, which is more than 100%%" $reserved) }}{{ end }}
{{- dict "quotas" $quotas | toJson }}
{{- end }}

{{- /* Of a path and its value, as JSON: `percent` or `bytes`, or neither if there is no limit. */}}
{{- define "henge.quotaLimit" }}
{{- $value := last . }}
{{- $text := ternary $value (toJson $value) (kindIs "string" $value) | trim | lower }}
{{- $limit := dict }}
{{- if not (has $text (list "" "null" "none")) }}
{{- $isShare := regexMatch `^(\d+([.,]\d+)?|\.\d+)\s*%$` $text }}
{{- $amount := ternary (trimSuffix "%" $text | trim | replace "," ".") (include "henge.bytesOfSize" $text) $isShare | float64 }}
{{- $lacksUnit := and (regexMatch `^[\d.]+$` $text) (le $amount 100.0) }}
{{- if or (le $amount 0.0) $lacksUnit (and $isShare (gt $amount 100.0)) }}
{{- fail (printf "%s: %q is neither a share such as 30%% nor a size such as 2gb" (first .) $text) }}
{{- end }}
{{- $_ := set $limit (ternary "percent" "bytes" $isShare) $amount }}
{{- end }}
{{- toJson $limit }}
{{- end }}
