# Three routers and three servers, spread over nodes (Kubernetes 1.28 or newer). Create the secret first:
#     openssl rand -hex 32 > key && kubectl create secret generic ds-secret --from-file=key
# Build the images with `make images` and push them to your registry. Rolling updates are safe, because a server is
# ready only when it is in sync. The pod of a failed node remains until an operator deletes it; the others keep
# serving. To scale out or in, see docs/kubernetes.md.
apiVersion: v1
kind: Service
metadata: {name: redis}            # for clients: every router that leads or can forward to the leader
spec:
  selector: {app: ds-router}
  ports: [{name: redis, port: 6379}]
---
apiVersion: v1
kind: Service
metadata: {name: routers}          # peer discovery for routers and servers, including unready pods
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
  podManagementPolicy: Parallel    # forming the group requires all three routers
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
        podAntiAffinity:           # two replicas never share a node
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: ds-server}}}
      containers:
        - name: server
          image: ds-server:local
          env:
            - {name: DS_SECRET_FILE, value: /secret/key}
            - {name: DS_ROUTER, value: "routers:7400"}   # resolves to all three routers
            - {name: DS_NUMBER, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}
          ports: [{containerPort: 8400}]
          readinessProbe: {httpGet: {path: /readyz, port: 8400}, periodSeconds: 2}   # 200 = in sync: a rolling update waits for it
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
