# Three hosts, of which any may fail. Programs open rutile://SECRET@rutile-0.rutile,rutile-1.rutile,rutile-2.rutile.
# First: rutile secret > ~/secret && kubectl create secret generic rutile --from-file=secret=$HOME/secret
apiVersion: v1
kind: Service
metadata:
  name: rutile
spec:
  clusterIP: None
  # Hosts must find each other before any is ready, and while one hands over.
  publishNotReadyAddresses: true
  selector: { app: rutile }
  ports:
    - { name: pd, port: 2379 }
    - { name: etcd, port: 2380 }
    - { name: store, port: 20160 }
    - { name: status, port: 20180 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rutile
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: rutile }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rutile
spec:
  serviceName: rutile
  replicas: 3
  # No host is ready before the others run.
  podManagementPolicy: Parallel
  minReadySeconds: 15
  selector:
    matchLabels: { app: rutile }
  template:
    metadata:
      labels: { app: rutile }
    spec:
      # Their variables, such as RUTILE_PORT, would be taken for settings.
      enableServiceLinks: false
      # The first process of the pod then reaps those that etcd leaves behind.
      shareProcessNamespace: true
      # Longer than the 20 s that running requests get.
      terminationGracePeriodSeconds: 30
      securityContext: { runAsNonRoot: true, fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: rutile }
      # A removed host's data never serves again, so a new pod on its volume moves it aside and joins as a new host.
      # This does not run when a container restarts, so the pod that was removed stays out.
      initContainers:
        - name: removed-aside
          image: rutile
          command:
            - node
            - -e
            - |
              const { id, roster } = fs.existsSync("pd/HOST") ? JSON.parse(fs.readFileSync("pd/HOST")) : {};
              if (roster?.hosts.some((host) => host.id === id && host.state === "removed")) {
                const aside = path.join("removed", id);
                fs.mkdirSync(aside, { recursive: true });
                const others = fs.readdirSync(".").filter((name) => !["lost+found", "pd", "removed"].includes(name));
                for (const name of [...others, "pd"]) fs.renameSync(name, path.join(aside, name));
              }
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/rutile }
      containers:
        - name: rutile
          image: rutile
          args: [start, --join, "rutile-0.rutile,rutile-1.rutile,rutile-2.rutile"]
          # A pod listens on its address and advertises its name, which DNS may not have renewed yet.
          env:
            - { name: RUTILE_SECRET, valueFrom: { secretKeyRef: { name: rutile, key: secret } } }
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - { name: RUTILE_NAME, value: "$(POD_NAME)" }
            - { name: RUTILE_CLIENT_URLS, value: "$(POD_IP):2379" }
            - { name: RUTILE_SERVER_ADDR, value: "$(POD_IP):20160" }
            - { name: RUTILE_SERVER_STATUS_ADDR, value: "$(POD_IP):20180" }
            - { name: RUTILE_ADVERTISE_CLIENT_URLS, value: "$(POD_NAME).rutile:2379" }
            - { name: RUTILE_SERVER_ADVERTISE_ADDR, value: "$(POD_NAME).rutile:20160" }
            - { name: RUTILE_SERVER_ADVERTISE_STATUS_ADDR, value: "$(POD_NAME).rutile:20180" }
          livenessProbe:
            httpGet: { path: /live, port: 2379, scheme: HTTPS }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 12
          readinessProbe:
            httpGet: { path: /ready, port: 20180, scheme: HTTPS }
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: { cpu: "1", memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext: *restricted
          volumeMounts:
            - { name: data, mountPath: /var/lib/rutile }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
