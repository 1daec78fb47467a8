{{- /*
Finds values that the chart does not know. One that resembles a known value is refused. Any other gets a warning in the
notes, since it may be a YAML anchor, a parent chart's switch, or a setting of a newer image. A schema could not tell
the two kinds apart, nor name the value that was meant.
*/}}

{{- /* The keys of each mapping, and keys that other charts have for the same thing. */}}
{{- define "henge.knownValues" }}
"":
  keys: [fullnameOverride, image, imagePullPolicy, replicas, terminationGracePeriodSeconds, settings, quotas, registryRights, arena,
    redis, redisCluster, resources, identity, tlsSecret, failureDomain, listenHost, pod, podLabels, podAnnotations,
    serviceMonitor, monitorLogin, monitorLabels, monitorAnnotations, global, enabled, tags, exports]
  instead: { replicaCount: replicas, persistence: arena, memory: settings.memory, workers: settings.workers,
    rf: settings.rf, registry: settings.registry, trustLocal: settings.trustLocal, serviceMonitorLabels: monitorLabels,
    serviceMonitorAnnotations: monitorAnnotations }
settings:
  keys: [name, listen, advertise, unix, http, advertiseHttp, redis, redisCluster, redisAck, registry, memory, maxValue, maxProtected,
    regionLog, workers, zone, weight, rf, onPartition, leaseTtl, suspectAfter, deadTimeout, grace, rejoinWindow, rebalanceRate,
    drainOnStop, shutdownTimeout, farewell, arena, secretFile, users, tlsCert, tlsKey, tlsCa, tlsClientAuth, trustLocal,
    maxConnections, idleTimeout, io, slowThreshold, logLevel, insecure, config, kubernetesAccount,
    scripts, scriptTimeout, luaLibrary, demoteSlowNodes, throttleWrites, quotaFile,
    seeds, url, addressMap, forward, user, password, tlsName, namespace, linkPassword, sourcePassword]
  instead: { maxMemory: settings.memory, maxmemory: settings.memory, replicationFactor: settings.rf, replicas: replicas,
    quotas: quotas }
arena:
  keys: [enabled, size, storageClass, volume]
  instead: { storageClassName: arena.storageClass }
resources:
  keys: [requests, limits, claims]
redis:
  keys: [enabled]
redisCluster:
  keys: [enabled]
serviceMonitor:
  keys: [enabled]
  instead: { labels: monitorLabels, additionalLabels: monitorLabels, annotations: monitorAnnotations }
# Kubernetes checks the fields of a pod.
pod:
  instead: { labels: podLabels, annotations: podAnnotations }
{{- end }}

{{- /* Fails for a misspelt value. Gives the paths of the other unknown values. */}}
{{- define "henge.unknownValues" }}
{{- $unknown := list }}
{{- range $parent, $known := include "henge.knownValues" . | fromYaml }}
{{- $values := ternary (toJson $.Values | fromJson) (get $.Values $parent) (empty $parent) }}
{{- $prefix := ternary "" (printf "%s." $parent) (empty $parent) }}
{{- range $key, $value := ternary $values dict (kindIs "map" $values) }}
{{- /* An upgrade with --reuse-values cannot remove a value, but it can empty it. */}}
{{- $isKnown := or (kindIs "invalid" $value) (eq (toString $value) "") }}
{{- range $known.keys }}
{{- if or (eq . $key) (and (eq $parent "settings") (eq (snakecase .) (snakecase $key))) }}{{ $isKnown = true }}{{ end }}
{{- end }}
{{- if not $isKnown }}
{{- $meant := dig "instead" $key "" $known }}
{{- range without ($known.keys | default list) "global" "tags" "exports" }}
{{- if and (not $meant) (include "henge.resembles" (list $key .)) }}{{ $meant = print $prefix . }}{{ end }}
{{- end }}
{{- $path := print $prefix $key }}
{{- with $meant }}
{{- fail (printf "There is no value %s; did you mean %s? If the release has it already, empty it with --set %s=''" $path . $path) }}
{{- end }}
{{- if $known.keys }}{{ $unknown = append $unknown $path }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- join ", " $unknown }}
{{- end }}

{{- /* Whether a key is most of a name's beginning, or equal to it once each has lost at most one letter. */}}
{{- define "henge.resembles" }}
{{- $key := regexReplaceAll "[-_ ]" (first . | lower) "" }}
{{- $name := last . | lower }}
{{- if and (hasPrefix $key $name) (ge (mul 2 (len $key)) (len $name)) }}true{{ end }}
{{- $forms := list $name }}
{{- range until (len $name) }}{{ $forms = append $forms (print (substr 0 . $name) (substr (add1 . | int) -1 $name)) }}{{ end }}
{{- if has $key $forms }}true{{ end }}
{{- range until (len $key) }}{{ if has (print (substr 0 . $key) (substr (add1 . | int) -1 $key)) $forms }}true{{ end }}{{ end }}
{{- end }}
