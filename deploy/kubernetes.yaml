# Three routers and three servers, each on a machine of its own (Kubernetes 1.28 or newer). First the secret:
#     openssl rand -hex 32 > key && kubectl create secret generic ds-secret --from-file=key
# The images are those of `make images`, from a registry of yours. An update waits by itself: a server is ready
# when it is in sync. The pod of a machine that died stays until a person removes it; the others go on. More servers,
# or fewer: docs/hosts.md.
apiVersion: v1
kind: Service
metadata: {name: redis}            # where clients go: any router that can pass them to a leader
spec:
  selector: {app: ds-router}
  ports: [{name: redis, port: 6379}]
---
apiVersion: v1
kind: Service
metadata: {name: routers}          # where routers and servers find each other, ready or not
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: ds-router}
  ports: [{name: servers, port: 7400}, {name: group, port: 7500}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: router}
spec:
  serviceName: routers
  replicas: 3
  podManagementPolicy: Parallel    # a group begins only when all three are there
  minReadySeconds: 35              # DNS may give the other routers the old address of a replaced pod for 30 s
  selector: {matchLabels: {app: ds-router}}
  template:
    metadata: {labels: {app: ds-router}}
    spec:
      terminationGracePeriodSeconds: 15
      securityContext: {runAsUser: 10001, runAsNonRoot: true, fsGroup: 10001}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: ds-router}}}
      containers:
        - name: router
          image: ds-router:local
          env:
            - {name: DS_SECRET_FILE, value: /secret/key}
            - {name: DS_ROUTERS, value: "router-0.routers:7500,router-1.routers:7500,router-2.routers:7500"}
            - {name: DS_MEMBER, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}
          ports: [{containerPort: 6379}, {containerPort: 7400}, {containerPort: 7500}, {containerPort: 8400}]
          # Not /readyz: it fails on all routers at once when servers are down or full, and clients could not even delete.
          readinessProbe: {httpGet: {path: /serving, port: 8400}, periodSeconds: 2, timeoutSeconds: 3, failureThreshold: 5}
          startupProbe: {httpGet: {path: /livez, port: 8400}, periodSeconds: 2, timeoutSeconds: 3, failureThreshold: 300}
          livenessProbe: {httpGet: {path: /livez, port: 8400}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          resources: {limits: {memory: 1Gi}}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: data, mountPath: /data}, {name: secret, mountPath: /secret, readOnly: true}]
      volumes: [{name: secret, secret: {secretName: ds-secret, defaultMode: 0440}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: server}
spec:
  serviceName: servers
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: ds-server}}
  template:
    metadata: {labels: {app: ds-server}}
    spec:
      terminationGracePeriodSeconds: 15
      securityContext: {runAsUser: 10001, runAsNonRoot: true, fsGroup: 10001}
      affinity:
        podAntiAffinity:           # two copies never share a machine
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: ds-server}}}
      containers:
        - name: server
          image: ds-server:local
          env:
            - {name: DS_SECRET_FILE, value: /secret/key}
            - {name: DS_ROUTER, value: "routers:7400"}   # a name with three addresses
            - {name: DS_NUMBER, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}
          ports: [{containerPort: 8400}]
          readinessProbe: {httpGet: {path: /readyz, port: 8400}, periodSeconds: 2}   # 200 = in sync: the next one waits for that
          resources: {limits: {memory: 1Gi}}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: data, mountPath: /data}, {name: secret, mountPath: /secret, readOnly: true}]
      volumes: [{name: secret, secret: {secretName: ds-secret, defaultMode: 0440}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: routers}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: ds-router}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: servers}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: ds-server}}}
