{{- /* The nodes' settings as variables, and the checks of them. */}}

{{- /* `settings` as JSON: the text of each variable by its name. */}}
{{- define "henge.settings" }}
{{- $variables := dict }}
{{- $keys := dict }}
{{- range $key, $value := .Values.settings }}
{{- if not (kindIs "invalid" $value) }}
{{- $variable := printf "HENGE_%s" ($key | snakecase | upper) }}
{{- /* toString would write 1000000 as 1e+06. */}}
{{- $text := toJson $value }}
{{- if kindIs "string" $value }}{{ $text = $value }}{{ else if kindIs "slice" $value }}{{ $text = join "," $value }}{{ end }}
{{- if and (hasKey $variables $variable) (ne (get $variables $variable) $text) }}
{{- fail (printf "settings.%s and settings.%s give one setting different values; remove one" (get $keys $variable) $key) }}
{{- end }}
{{- $_ := set $variables $variable $text }}
{{- $_ := set $keys $variable $key }}
{{- end }}
{{- end }}
{{- toJson $variables }}
{{- end }}

{{- /* The variables that have a text, as JSON: the chart's own, and `settings` in place of them. Lacks the registry. */}}
{{- define "henge.variables" }}
{{- $host := .Values.listenHost | default "[::]" }}
{{- $tls := ternary "/identity/node" "/tls/tls" (empty .Values.tlsSecret) }}
{{- $variables := dict
  "HENGE_LISTEN" (printf "%s:7411" $host)
  "HENGE_HTTP" (printf "%s:7480" $host)
  "HENGE_QUOTA_FILE" "/quotas/quotas.json"
  "HENGE_SECRET_FILE" "/identity/secret"
  "HENGE_TLS_CA" (printf "%s/ca.crt" (dir $tls))
  "HENGE_TLS_CERT" (printf "%s.crt" $tls)
  "HENGE_TLS_KEY" (printf "%s.key" $tls)
  "HENGE_TLS_CLIENT_AUTH" "true"
}}
{{- /* The nodes share one certificate, so commands in a pod check this name instead of a node's address. */}}
{{- $_ := set $variables "HENGE_TLS_NAME" "henge" }}
{{- if include "henge.isOn" .Values.redis }}{{ $_ := set $variables "HENGE_REDIS" (printf "%s:6379" $host) }}{{ end }}
{{- if include "henge.isOn" .Values.redisCluster }}{{ $_ := set $variables "HENGE_REDIS_CLUSTER" (printf "%s:6380" $host) }}{{ end }}
{{- with (include "henge.release" . | fromJson).trustLocal }}{{ $_ := set $variables "HENGE_TRUST_LOCAL" . }}{{ end }}
{{- /* Pods may share the volume, so each file has its pod's name. */}}
{{- if include "henge.arenaKind" . }}{{ $_ := set $variables "HENGE_ARENA" "/arena/$(POD_NAME)" }}{{ end }}
{{- range $variable, $text := include "henge.settings" . | fromJson }}{{ $_ := set $variables $variable $text }}{{ end }}

{{- /* A node takes an IPv4 address in brackets too. */}}
{{- range $listen, $advertise := dict "HENGE_LISTEN" "HENGE_ADVERTISE" "HENGE_HTTP" "HENGE_ADVERTISE_HTTP" }}
{{- $address := get $variables $listen | trim }}
{{- if and (regexMatch `^(\[::\]|0\.0\.0\.0|\*):[1-9]\d*$` $address) (not (get $variables $advertise)) }}
{{- $_ := set $variables $advertise (printf "[$(POD_IP)]:%s" (include "henge.portOf" $address)) }}
{{- end }}
{{- end }}
{{- /* For the hook, and for other commands in a pod. */}}
{{- $port := include "henge.portOf" $variables.HENGE_LISTEN | default "7411" }}
{{- if and (ne $port "7411") (not $variables.HENGE_SEEDS) }}
{{- $_ := set $variables "HENGE_SEEDS" (printf "127.0.0.1:%s" $port) }}
{{- end }}
{{- omit $variables "HENGE_REGISTRY" | toJson }}
{{- end }}

{{- define "henge.portOf" }}
{{- . | default "" | trim | regexFind `[1-9]\d*$` }}
{{- end }}

{{- /* For a template the text "false", as --set-string passes it, would be true. So would { enabled: false }. */}}
{{- define "henge.isOn" }}
{{- if and (kindIs "map" .) (hasKey . "enabled") }}{{ include "henge.isOn" .enabled }}
{{- else if and . (not (has (toString . | trim | lower) (list "false" "no" "off" "0"))) }}true{{ end }}
{{- end }}

{{- /* Labels or annotations as JSON. Kubernetes takes only texts, where YAML and --set make numbers and booleans. */}}
{{- define "henge.texts" }}
{{- $texts := dict }}
{{- if and . (not (kindIs "map" .)) }}{{ fail (printf "Labels and annotations are mappings such as { team: shop }, not %v" .) }}{{ end }}
{{- range $key, $value := . | default dict }}
{{- if kindIs "map" $value }}
{{- fail (printf "The label or annotation %s must be a text. With --set, write each dot of its name as \\." $key) }}
{{- end }}
{{- if not (kindIs "invalid" $value) }}{{ $_ := set $texts $key (ternary $value (toJson $value) (kindIs "string" $value)) }}{{ end }}
{{- end }}
{{- toJson $texts }}
{{- end }}

{{- /*
As JSON, if this upgrade changes settings.rf: `wanted`, and `actual`, the cluster's factor. The chart can read that only
from a registry in Kubernetes.
*/}}
{{- define "henge.factorChange" }}
{{- $release := include "henge.release" . | fromJson }}
{{- $wanted := get (include "henge.settings" . | fromJson) "HENGE_RF" | default "2" | trim }}
{{- $change := dict }}
{{- if and $release.before (ne $wanted ($release.before.rf | default "2" | trim)) }}
{{- $_ := set $change "wanted" $wanted }}
{{- $registry := $release.registry.value | default "" }}
{{- range ternary (list "config" "rebalance") list (hasPrefix "kubernetes:" $registry) }}
{{- $record := lookup "v1" "ConfigMap" $.Release.Namespace (printf "%s.%s" (trimPrefix "kubernetes:" $registry) .) }}
{{- with (dig "data" "value" "{}" $record | fromJson).rf }}{{ $_ := set $change "actual" (toString .) }}{{ end }}
{{- end }}
{{- end }}
{{- toJson $change }}
{{- end }}

{{- /* Restarted nodes would refuse to start with another factor, or ignore it. */}}
{{- define "henge.checkFactor" }}
{{- $change := include "henge.factorChange" . | fromJson }}
{{- if and $change.actual (ne $change.actual $change.wanted) }}
{{- fail (printf "settings.rf is only for a new cluster, and this one has the replication factor %s. Keep the former value, or first run: kubectl --namespace %s exec %s-0 -- henge rf %s" $change.actual .Release.Namespace (include "henge.name" .) $change.wanted) }}
{{- end }}
{{- end }}

{{- /* `volume`, `claim` or nothing. An upgrade with --reuse-values may have no `arena` at all. */}}
{{- define "henge.arenaKind" }}
{{- with .Values.arena }}
{{- if .volume }}volume{{ else if include "henge.isOn" .enabled }}claim{{ end }}
{{- end }}
{{- end }}

{{- /* Bytes of a size, as parseSize() in src/formats/units.ts reads it; nothing if it is none. */}}
{{- define "henge.bytesOfSize" }}
{{- $size := `^(\d.*?)\s*([kmgt]?)i?(?:b|bytes?)?$` }}
{{- $text := trimAll "\"'“”‘’ \t\r\n" . | lower }}
{{- if regexMatch $size $text }}
{{- $count := regexReplaceAll $size $text "${1}" }}
{{- $letter := regexReplaceAll $size $text "${2}" }}
{{- if regexMatch `^[1-9]\d{0,2}([,_'’\s\p{Zs}]\d{3})+(\.\d+)?$` $count }}
{{- $count = regexReplaceAll `[^\d.]` $count "" }}
{{- else if regexMatch `^[1-9]\d{0,2}(\.\d{3})+(\.\d{3}|,\d+)$` $count }}
{{- $count = replace "." "" $count }}
{{- end }}
{{- $count = regexReplaceAll `[\s\p{Zs}]+$` $count "" | replace "," "." }}
{{- if regexMatch `^\d+(\.\d+)?$` $count }}
{{- $unit := get (dict "" 1 "k" 1024 "m" 1048576 "g" 1073741824 "t" 1099511627776) $letter }}
{{- mulf $count $unit | floor | printf "%.0f" }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Bytes of a quantity of Kubernetes, in which 1G is less than 1Gi and 1m is a thousandth; nothing if it is none. */}}
{{- define "henge.bytesOfQuantity" }}
{{- $quantity := `^\+?((?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d+)?)([KMGTPE]i|[numkMGTPE]?)$` }}
{{- $text := toString . | trim }}
{{- if regexMatch $quantity $text }}
{{- $units := dict "n" 1e-9 "u" 1e-6 "m" 1e-3 "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18
  "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 "Ei" 0x1p60 }}
{{- $unit := get $units (regexReplaceAll $quantity $text "${2}") }}
{{- mulf (regexReplaceAll $quantity $text "${1}") $unit | ceil | printf "%.0f" }}
{{- end }}
{{- end }}

{{- /* Refuses a store that leaves no room in the container, or does not fit into the arena's volume. */}}
{{- define "henge.checkMemory" }}
{{- $memory := get (include "henge.settings" . | fromJson) "HENGE_MEMORY" }}
{{- /* Only the kubelet knows what $(VARIABLE) stands for. */}}
{{- if and $memory (not (contains "$(" $memory)) }}
{{- $bytes := include "henge.bytesOfSize" $memory }}
{{- if not $bytes }}{{ fail (printf "settings.memory: %q is not a size; write for instance 512mb or 1gb" $memory) }}{{ end }}
{{- $arena := .Values.arena | default dict }}
{{- $limits := dict
  "resources.limits.memory" (((.Values.resources).limits).memory)
  "arena.volume.emptyDir.sizeLimit" ((($arena.volume).emptyDir).sizeLimit)
}}
{{- if eq (include "henge.arenaKind" .) "claim" }}{{ $_ := set $limits "arena.size" (include "henge.claim" . | fromJson).resources.requests.storage }}{{ end }}
{{- range $key, $limit := $limits }}
{{- if $limit }}
{{- $bytesMax := include "henge.bytesOfQuantity" $limit }}
{{- if not $bytesMax }}{{ fail (printf "%s: %q is not a quantity; write for instance 512Mi or 2Gi" $key (toString $limit)) }}{{ end }}
{{- $isContainer := eq $key "resources.limits.memory" }}
{{- if or (gt (float64 $bytes) (float64 $bytesMax)) (and $isContainer (eq $bytes $bytesMax)) }}
{{- $advice := ternary ": a pod needs the store's memory, and 512Mi for each worker" "" $isContainer }}
{{- fail (printf "settings.memory is %s (%s bytes), but %s is only %v (%s bytes). Lower the first or raise the second%s." $memory $bytes $key $limit $bytesMax $advice) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The specification of the arena's PersistentVolumeClaim, as JSON. */}}
{{- define "henge.claim" }}
{{- $storage := .Values.arena.size | default "4Gi" }}
{{- $claim := dict "accessModes" (list "ReadWriteOnce") "resources" (dict "requests" (dict "storage" $storage)) }}
{{- with .Values.arena.storageClass }}{{ $_ := set $claim "storageClassName" . }}{{ end }}
{{- toJson $claim }}
{{- end }}

{{- /* What tells two claims apart, in words. */}}
{{- define "henge.describeClaim" -}}
a claim of {{ include "henge.bytesOfQuantity" .resources.requests.storage }} bytes in the storage class {{ .storageClassName | default "(default)" }}
{{- end }}

{{- /* Kubernetes would refuse the StatefulSet too, but in the middle of the upgrade, and without naming the way out. */}}
{{- define "henge.checkClaim" }}
{{- $name := include "henge.name" . }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $before := "no claim" }}
{{- $after := "no claim" }}
{{- range .spec.volumeClaimTemplates }}
{{- if eq .metadata.name "arena" }}{{ $before = include "henge.describeClaim" .spec }}{{ end }}
{{- end }}
{{- if eq (include "henge.arenaKind" $) "claim" }}
{{- $after = include "henge.describeClaim" (include "henge.claim" $ | fromJson) }}
{{- end }}
{{- if ne $before $after }}
{{- fail (printf "The StatefulSet %s has %s for the arena, and the values under `arena` ask for %s. Kubernetes cannot change that. Keep the former values, or run `kubectl --namespace %s delete statefulset %s --cascade=orphan`, which leaves the pods running, and upgrade again. Then delete the pods one by one, as docs/operating/kubernetes.md describes." $name $before $after $.Release.Namespace $name) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* A new cluster that finds the claims of an earlier install must go on with them, or their items are lost. */}}
{{- define "henge.checkLeftClaims" }}
{{- $name := include "henge.name" . }}
{{- $namespace := .Release.Namespace }}
{{- if and (include "henge.release" . | fromJson).isNew (lookup "v1" "PersistentVolumeClaim" $namespace (printf "arena-%s-0" $name)) }}
{{- $otherwise := printf "To start afresh, run: kubectl --namespace %s delete persistentvolumeclaims --selector app.kubernetes.io/instance=%s" $namespace (include "henge.instance" .) }}
{{- if ne (include "henge.arenaKind" .) "claim" }}
{{- fail (printf "An earlier install left the claim arena-%s-0. Set arena.enabled=true to keep its items. %s" $name $otherwise) }}
{{- end }}
{{- $isWritten := get (include "henge.settings" . | fromJson) "HENGE_REGISTRY" }}
{{- if not (or $isWritten (lookup "v1" "ConfigMap" $namespace (printf "%s.topology" $name))) }}
{{- fail (printf "An earlier install left the claim arena-%s-0, but no registry in Kubernetes. Set settings.registry to its etcd to keep its items. %s" $name $otherwise) }}
{{- end }}
{{- end }}
{{- end }}
