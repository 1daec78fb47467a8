{{- $_ := include "henge.unknownValues" . }}
{{- $name := include "henge.name" . | quote }}
{{- $labels := include "henge.labels" . }}
{{- $release := include "henge.release" . | fromJson }}
{{- $variables := include "henge.variables" . | fromJson }}
{{- $dataPort := include "henge.portOf" $variables.HENGE_LISTEN | default 7411 }}
{{- $httpPort := include "henge.portOf" $variables.HENGE_HTTP | default 7480 }}
{{- $clusterPort := include "henge.portOf" $variables.HENGE_REDIS_CLUSTER }}
{{- $arena := include "henge.arenaKind" . }}
{{- $domain := .Values.failureDomain | default "zone" }}
{{- if not (has $domain (list "zone" "machine")) }}
{{- fail (printf "failureDomain must be zone or machine, not %v" $domain) }}
{{- end }}
{{- include "henge.checkMemory" . }}
{{- $pod := .Values.pod | default dict }}
{{- $graceSeconds := dig "terminationGracePeriodSeconds" .Values.terminationGracePeriodSeconds $pod }}
{{- /* With --reuse-values the first chart's releases lack the value. */}}
{{- $graceSeconds = ternary 21600 $graceSeconds (kindIs "invalid" $graceSeconds) | int }}
{{- $podLabels := include "henge.texts" .Values.podLabels | fromJson }}
{{- range $label, $text := fromYaml $labels }}
{{- if ne (dig $label $text $podLabels) $text }}{{ fail (printf "podLabels cannot change %s, which selects the pods" $label) }}{{ end }}
{{- end }}
{{- $owner := dict }}
{{- with include "henge.owner" . }}{{ $_ := set $owner "henge.dev/dependency" . }}{{ end }}
{{- include "henge.checkSiblings" . }}
{{- include "henge.checkFactor" . }}
{{- include "henge.checkLeftClaims" . }}
{{- include "henge.checkClaim" . -}}
# Clients connect to any node by the name of this service, and learn the addresses of the others from it.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  clusterIP: None
  selector: {{ $labels }}
  ports: [{ name: data, port: {{ $dataPort }} }, { name: http, port: {{ $httpPort }} }{{ with $clusterPort }}, { name: redis-cluster, port: {{ . }} }{{ end }}]
{{- if include "henge.isOn" .Values.redis }}
---
# Every node takes every key, so Redis clients use one address for all of them.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "henge.name" . }}-redis
  labels: {{ $labels }}
spec:
  selector: {{ $labels }}
  ports: [{ name: redis, port: 6379, targetPort: redis }]
{{- end }}
---
# The declared quotas. Kubernetes updates the file in running pods, and the coordinator applies it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "henge.name" . }}-quotas
  labels: {{ $labels }}
data:
  quotas.json: {{ include "henge.quotas" . | quote }}
---
# Each node has the name of its pod, so a replaced pod takes the place of the same node.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
  {{- with $owner }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}
  # Starts all nodes at once, so that they found the cluster together. With this policy a rollback may delete a
  # pod while another is down, so the preStop hook makes pods take turns.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ if $podLabels }}{{ merge (fromYaml $labels) $podLabels | toJson }}{{ else }}{{ $labels }}{{ end }}
      {{- with .Values.podAnnotations }}
      annotations: {{ include "henge.texts" . }}
      {{- end }}
    spec:
      {{- if not (hasKey $pod "serviceAccountName") }}
      serviceAccountName: {{ $name }}
      {{- end }}
      {{- if not (hasKey $pod "terminationGracePeriodSeconds") }}
      # Time to hand all data over, or to wait until the cluster can spare the node. The shutdown itself takes at most 45 s.
      terminationGracePeriodSeconds: {{ $graceSeconds }}
      {{- end }}
      {{- if not (hasKey $pod "securityContext") }}
      securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: { type: RuntimeDefault } }
      {{- end }}
      {{- if not (hasKey $pod "topologySpreadConstraints") }}
      # Spreads the nodes evenly over machines, and over zones where that is possible.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          # Otherwise a machine that takes no pods, such as one of the control plane, limits all others to one pod.
          nodeTaintsPolicy: Honor
          labelSelector: { matchLabels: {{ $labels }} }
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          nodeTaintsPolicy: Honor
          labelSelector: { matchLabels: {{ $labels }} }
      {{- end }}
      {{- with .Values.pod }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
      containers:
        - name: {{ include "henge.containerName" . }}
          image: {{ .Values.image }}
          {{- with .Values.imagePullPolicy | default (ternary "IfNotPresent" "" (eq (toString .Values.image) "henge:latest")) }}
          imagePullPolicy: {{ . }}
          {{- end }}
          # Copies are kept in different zones. Without a zone the machine is one, since it may run several pods.
          command: [sh, -c, 'export HENGE_ZONE="${HENGE_ZONE:-$MACHINE}"; exec henge serve']
          env:
            - name: MACHINE
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - { name: GRACE_SECONDS, value: {{ quote $graceSeconds }} }
            {{- if not (hasKey $variables "HENGE_NAME") }}
            - name: HENGE_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            {{- end }}
            {{- if and (eq $domain "zone") (not (hasKey $variables "HENGE_ZONE")) }}
            # Kubernetes sets this label on pods from 1.35 on.
            - name: HENGE_ZONE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            {{- end }}
            {{- range $variable, $text := $variables }}
            - { name: {{ $variable }}, value: {{ toJson $text }} }
            {{- end }}
            {{- range $field, $content := $release.registry }}
            - { name: HENGE_REGISTRY, {{ $field }}: {{ toJson $content }} }
            {{- end }}
          ports:
            - { name: data, containerPort: {{ $dataPort }} }
            - { name: http, containerPort: {{ $httpPort }} }
            {{- if include "henge.isOn" .Values.redis }}
            - { name: redis, containerPort: {{ include "henge.portOf" $variables.HENGE_REDIS | default 6379 }} }
            {{- end }}
            {{- with $clusterPort }}
            - { name: redis-cluster, containerPort: {{ . }} }
            {{- end }}
          readinessProbe: { httpGet: { path: /readyz, port: http }, periodSeconds: 2 }
          # /livez also holds while a node joins or leaves. A node that hangs does not get the pod's long grace period.
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 90
          lifecycle:
            preStop:
              exec:
                command:
                  - node
                  - --eval
                  - |
                    {{- .Files.Get "leave.cjs" | trim | nindent 20 }}
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          resources: {{ .Values.resources | toJson }}
          volumeMounts:
            - { name: identity, mountPath: /identity, readOnly: true }
            {{- if .Values.tlsSecret }}
            - { name: tls, mountPath: /tls, readOnly: true }
            {{- end }}
            {{- if $arena }}
            - { name: arena, mountPath: /arena }
            {{- end }}
            - { name: quotas, mountPath: /quotas, readOnly: true }
      volumes:
        - name: identity
          secret: { secretName: {{ $release.identity | quote }}, defaultMode: 0440 }
        {{- with .Values.tlsSecret }}
        - name: tls
          secret: { secretName: {{ . }}, defaultMode: 0440 }
        {{- end }}
        {{- if eq $arena "volume" }}
        - {{ merge (dict "name" "arena") .Values.arena.volume | toJson }}
        {{- end }}
        - name: quotas
          configMap: { name: {{ include "henge.name" . }}-quotas, optional: true }
  {{- if eq $arena "claim" }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: { name: arena }
      spec: {{ include "henge.claim" . }}
  {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  # With two copies of each item, only one node may be down at a time.
  maxUnavailable: 1
  selector:
    matchLabels: {{ $labels }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
  # An upgrade reads these if the StatefulSet is missing.
  annotations: {{ merge (include "henge.record" $release | fromJson) $owner | toJson }}
rules:
  # Before a pod stops, it asks how many replicas there should be, and whether its StatefulSet or namespace is being
  # deleted. A Role gives no access to other namespaces.
  - { apiGroups: [apps], resources: [statefulsets, statefulsets/scale], resourceNames: [{{ $name }}], verbs: [get] }
  - { apiGroups: [""], resources: [namespaces], verbs: [get] }
  {{- if or (include "henge.isOn" .Values.registryRights) (hasPrefix "kubernetes:" ($release.registry.value | default "")) }}
  # The registry: records are ConfigMaps, and each node holds a Lease.
  - { apiGroups: [""], resources: [configmaps], verbs: [get, list, watch, create, update] }
  - { apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, list, watch, create, update, delete] }
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects: [{ kind: ServiceAccount, name: {{ (.Values.pod).serviceAccountName | default $name }} }]
