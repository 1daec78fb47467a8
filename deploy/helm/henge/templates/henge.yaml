{{- $name := .Release.Name }}
{{- $host := .Values.listenHost | default "[::]" }}
{{- $domain := .Values.failureDomain | default "zone" }}
{{- if not (has $domain (list "zone" "machine")) }}
{{- fail (printf "failureDomain must be zone or machine, not %v" $domain) }}
{{- end }}
{{- $tls := ternary "/identity/node" "/tls/tls" (empty .Values.tlsSecret) }}
{{- $labels := printf "{ app.kubernetes.io/name: henge, app.kubernetes.io/instance: %s }" $name -}}
# Clients connect to any node by the name of this service, and learn the addresses of the others from it.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  clusterIP: None
  selector: {{ $labels }}
  ports: [{ name: data, port: 7411 }, { name: http, port: 7480 }]
{{- if .Values.redis }}
---
# Every node takes every key, so Redis clients use one address for all of them.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-redis
  labels: {{ $labels }}
spec:
  selector: {{ $labels }}
  ports: [{ name: redis, port: 6379 }]
{{- end }}
---
# Each node has the name of its pod, so a replaced pod takes the place of the same node.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}
  # Starts all nodes at once, so that they found the cluster together. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      serviceAccountName: {{ $name }}
      # Time to hand all data over, if that takes so long. Before a restart a node needs at most 45 s.
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: { type: RuntimeDefault } }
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
      {{- with .Values.pod }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
      containers:
        - name: henge
          image: {{ .Values.image }}
          # Copies are kept in different zones. Without a zone the machine is one, since it may run several pods.
          command: [sh, -c, 'export HENGE_ZONE="${HENGE_ZONE:-$MACHINE}"; exec henge serve']
          env:
            - name: MACHINE
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: HENGE_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            {{- if eq $domain "zone" }}
            # Kubernetes sets this label on pods from 1.35 on.
            - name: HENGE_ZONE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            {{- end }}
            - { name: HENGE_LISTEN, value: '{{ $host }}:7411' }
            - { name: HENGE_HTTP, value: '{{ $host }}:7480' }
            {{- if .Values.redis }}
            - { name: HENGE_REDIS, value: '{{ $host }}:6379' }
            {{- end }}
            - { name: HENGE_SECRET_FILE, value: /identity/secret }
            - { name: HENGE_TLS_CA, value: {{ dir $tls }}/ca.crt }
            - { name: HENGE_TLS_CERT, value: {{ $tls }}.crt }
            - { name: HENGE_TLS_KEY, value: {{ $tls }}.key }
            - { name: HENGE_TLS_CLIENT_AUTH, value: 'true' }
            # The nodes share one certificate, so commands in a pod check this name instead of a node's address.
            - { name: HENGE_TLS_NAME, value: henge }
            {{- range $setting, $value := .Values.settings }}
            - { name: HENGE_{{ $setting | snakecase | upper }}, value: !!str {{ $value | toJson }} }
            {{- end }}
          ports:
            - { name: data, containerPort: 7411 }
            - { name: http, containerPort: 7480 }
            {{- if .Values.redis }}
            - { name: redis, containerPort: 6379 }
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
      volumes:
        - name: identity
          secret: { secretName: {{ .Values.identity }}, defaultMode: 0440 }
        {{- with .Values.tlsSecret }}
        - name: tls
          secret: { secretName: {{ . }}, defaultMode: 0440 }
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
# Before a pod stops, it asks how many replicas there should be.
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
rules:
  - { apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [{{ $name }}], verbs: [get] }
  # The registry: records are ConfigMaps, and each node holds a Lease.
  - { apiGroups: [""], resources: [configmaps], verbs: [get, list, watch, create, update] }
  - { apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, list, watch, create, update, delete] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects: [{ kind: ServiceAccount, name: {{ $name }} }]
