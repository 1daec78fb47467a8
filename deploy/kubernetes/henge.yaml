---
# Source: henge/templates/henge.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "henge"
  labels: { app.kubernetes.io/name: henge, app.kubernetes.io/instance: "henge" }
spec:
  # With two copies of each item, only one node may be down at a time.
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: henge, app.kubernetes.io/instance: "henge" }
---
# Source: henge/templates/henge.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "henge"
  labels: { app.kubernetes.io/name: henge, app.kubernetes.io/instance: "henge" }
---
# Source: henge/templates/henge.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: "henge"
  labels: { app.kubernetes.io/name: henge, app.kubernetes.io/instance: "henge" }
rules:
  # Before a pod stops, it asks how many replicas there should be.
  - { apiGroups: [apps], resources: [statefulsets/scale], resourceNames: ["henge"], verbs: [get] }
---
# Source: henge/templates/henge.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: "henge"
  labels: { app.kubernetes.io/name: henge, app.kubernetes.io/instance: "henge" }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: "henge" }
subjects: [{ kind: ServiceAccount, name: "henge" }]
---
# Source: henge/templates/henge.yaml
# Clients connect to any node by the name of this service, and learn the addresses of the others from it.
apiVersion: v1
kind: Service
metadata:
  name: "henge"
  labels: { app.kubernetes.io/name: henge, app.kubernetes.io/instance: "henge" }
spec:
  clusterIP: None
  selector: { app.kubernetes.io/name: henge, app.kubernetes.io/instance: "henge" }
  ports: [{ name: data, port: 7411 }, { name: http, port: 7480 }]
---
# Source: henge/templates/henge.yaml
# Each node has the name of its pod, so a replaced pod takes the place of the same node.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "henge"
  labels: { app.kubernetes.io/name: henge, app.kubernetes.io/instance: "henge" }
spec:
  replicas: 3
  serviceName: "henge"
  # Starts all nodes at once, so that they found the cluster together. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app.kubernetes.io/name: henge, app.kubernetes.io/instance: "henge" }
  template:
    metadata:
      labels: { app.kubernetes.io/name: henge, app.kubernetes.io/instance: "henge" }
    spec:
      serviceAccountName: "henge"
      # Time to hand all data over, if that takes so long. Before a restart a node needs at most 45 s.
      terminationGracePeriodSeconds: 21600
      securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: { type: RuntimeDefault } }
      # Spreads the nodes evenly over machines, and over zones where that is possible.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          # Otherwise a machine that takes no pods, such as one of the control plane, limits all others to one pod.
          nodeTaintsPolicy: Honor
          labelSelector: { matchLabels: { app.kubernetes.io/name: henge, app.kubernetes.io/instance: "henge" } }
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          nodeTaintsPolicy: Honor
          labelSelector: { matchLabels: { app.kubernetes.io/name: henge, app.kubernetes.io/instance: "henge" } }
      containers:
        - name: henge
          image: henge:latest
          # Copies are kept in different zones. Without a zone the machine is one, since it may run several pods.
          command: [sh, -c, 'export HENGE_ZONE="${HENGE_ZONE:-$MACHINE}"; exec henge serve']
          env:
            - name: MACHINE
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - name: HENGE_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # Kubernetes sets this label on pods from 1.35 on.
            - name: HENGE_ZONE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            - { name: HENGE_ADVERTISE, value: "[$(POD_IP)]:7411" }
            - { name: HENGE_ADVERTISE_HTTP, value: "[$(POD_IP)]:7480" }
            - { name: HENGE_HTTP, value: "[::]:7480" }
            - { name: HENGE_LISTEN, value: "[::]:7411" }
            - { name: HENGE_MEMORY, value: "1gb" }
            - { name: HENGE_RF, value: "2" }
            - { name: HENGE_SECRET_FILE, value: "/identity/secret" }
            - { name: HENGE_TLS_CA, value: "/identity/ca.crt" }
            - { name: HENGE_TLS_CERT, value: "/identity/node.crt" }
            - { name: HENGE_TLS_CLIENT_AUTH, value: "true" }
            - { name: HENGE_TLS_KEY, value: "/identity/node.key" }
            - { name: HENGE_TLS_NAME, value: "henge" }
            - { name: HENGE_WORKERS, value: "2" }
            - { name: HENGE_REGISTRY, value: "etcd:http://etcd:2379" }
          ports:
            - { name: data, containerPort: 7411 }
            - { name: http, containerPort: 7480 }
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
                    // Runs before a pod stops. If the StatefulSet has fewer replicas now, this pod will not return, so its node
                    // first hands all data over. Otherwise this does nothing, and the node keeps its place while it restarts.
                    const { spawnSync } = require('node:child_process');
                    const { createHmac } = require('node:crypto');
                    const { readFileSync } = require('node:fs');
                    const { get } = require('node:https');
                    const { setTimeout: sleep } = require('node:timers/promises');
                    
                    // An API server that hangs must not hold a restart up for the whole grace period.
                    const API_MS_MAX = 30_000;
                    // The command ends when one of its requests fails, which may happen in a drain of hours. The drain itself goes on.
                    const ATTEMPTS_MAX = 30;
                    const PAUSE_MS = 2_000;
                    
                    const node = process.env.HENGE_NAME;
                    const [, statefulSet, ordinal] = /^(.+)-(\d+)$/.exec(node);
                    const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env;
                    const account = process.env.HENGE_KUBERNETES_ACCOUNT || '/var/run/secrets/kubernetes.io/serviceaccount';
                    const read = (file) => readFileSync(`${account}/${file}`, 'utf8');
                    const [namespace, token, ca] = ['namespace', 'token', 'ca.crt'].map(read);
                    const path = `/apis/apps/v1/namespaces/${namespace}/statefulsets/${statefulSet}/scale`;
                    const headers = { authorization: `Bearer ${token}` };
                    
                    get({ host, port, path, ca, headers, signal: AbortSignal.timeout(API_MS_MAX) }, async (response) => {
                      const { spec } = JSON.parse(Buffer.concat(await response.toArray()).toString());
                      // A deleted StatefulSet has no `spec`. With no replicas nobody would be left to take the data.
                      if (spec?.replicas > 0 && Number(ordinal) >= spec.replicas) await drain();
                    });
                    
                    // The pod's grace period is the only limit of the waiting.
                    async function drain() {
                      for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
                        const options = { stdio: 'inherit', env: { ...process.env, ...login(attempts) } };
                        if (spawnSync('henge', ['drain', node, '--wait', '365d'], options).status === 0) return;
                        await sleep(PAUSE_MS);
                      }
                      throw new Error(`${node} stops before it has handed all data over`);
                    }
                    
                    // With users, a drain needs the role admin. The nodes' own user has it; its password follows from their secret.
                    // While the secret is being replaced, the file has several, and the node may have started with any of them.
                    function login(attempts) {
                      if (!process.env.HENGE_USERS) return {};
                      const secrets = readFileSync(process.env.HENGE_SECRET_FILE, 'utf8').split('\nprevious-secret:');
                      const secret = secrets[attempts % secrets.length].trim();
                      return { HENGE_USER: '.node', HENGE_PASSWORD: createHmac('sha256', secret).update('henge own client').digest('hex') };
                    }
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          resources: {"limits":{"memory":"2Gi"},"requests":{"cpu":1,"memory":"2Gi"}}
          volumeMounts:
            - { name: identity, mountPath: /identity, readOnly: true }
      volumes:
        - name: identity
          secret: { secretName: "henge-identity", defaultMode: 0440 }

