# A kvserver of three nodes with TLS. docs/operating/kubernetes.md has the steps, including the Secret kvserver-tls.
# No kubelet has run these pods. tests/cluster/test_kubernetes.py runs its settings and probes on real processes.
apiVersion: v1
kind: ConfigMap
metadata:
  name: kvserver
data:
  # The first election needs all pods. With "existing", not even the loss of all volumes bootstraps a second cluster.
  KV_CLUSTER_STATE: new
  PEER_IDS: kvserver-0,kvserver-1,kvserver-2
  PEERS: kvserver-0.kvserver-peers:9080,kvserver-1.kvserver-peers:9080,kvserver-2.kvserver-peers:9080
  KV_BIND: "0.0.0.0"
  KV_STORAGE: wal
  KV_TRANSPORT: tcp
  KV_HTTPS: all
  KV_ANONYMOUS_PROBES: "1"  # a kubelet has no client certificate
  KV_FORWARD_WRITES: "1"  # the Service kvserver picks any ready pod
  RAFT_DATA_DIR: /var/lib/kvserver
---
# Gives each pod a name. A pod becomes ready only after an election, for which the pods must find each other.
apiVersion: v1
kind: Service
metadata:
  name: kvserver-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: kvserver
  ports:
    - name: admin
      port: 9080
    - name: replication
      port: 10080
---
# For clients. It leads only to pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: kvserver
spec:
  selector:
    app.kubernetes.io/name: kvserver
  ports:
    - name: client
      port: 8080
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvserver
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kvserver
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvserver
spec:
  serviceName: kvserver-peers
  replicas: 3  # another number does not change the members of the cluster
  podManagementPolicy: Parallel  # the first pod cannot become ready alone
  # With Parallel, a rolling update deletes a ready pod even while another one is down, and ignores the disruption
  # budget. So a change of this file restarts nothing. The guide has the steps for that.
  updateStrategy:
    type: OnDelete
    rollingUpdate: null  # removes the default from a StatefulSet that exists already
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: kvserver
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kvserver
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false  # a Service named kv or raft would set variables that look like settings
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: kvserver
      containers:
        - name: kvserver
          image: kvserver  # the name in your registry of the image of packaging/docker/Dockerfile
          envFrom:
            - configMapRef:
                name: kvserver
          env:
            - name: NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: KV_ADVERTISE
              value: https://$(NODE_ID).kvserver-peers:8080
            - name: KV_TLS_CERT
              value: /etc/kvserver/$(NODE_ID).pem
            - name: KV_TLS_KEY
              value: /etc/kvserver/$(NODE_ID).key
            - name: KV_TLS_CA
              value: /etc/kvserver/ca.pem
            - name: KV_TLS_CLIENT_CA
              value: /etc/kvserver/clients.pem
            # For kubectl exec kvserver-0 -- raftctl status
            - name: RAFTCTL_ENDPOINTS
              value: $(NODE_ID).kvserver-peers:9080
            - name: RAFTCTL_CACERT
              value: $(KV_TLS_CA)
            - name: RAFTCTL_CERT
              value: $(KV_TLS_CERT)
            - name: RAFTCTL_KEY
              value: $(KV_TLS_KEY)
          ports:
            - name: client
              containerPort: 8080
            - name: admin
              containerPort: 9080
            - name: replication
              containerPort: 10080
          # The node verifies its log before it opens its ports. This allows 10 minutes.
          startupProbe:
            httpGet:
              path: /livez
              port: admin
              scheme: HTTPS
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          # This does not depend on the other pods, so the loss of a quorum restarts nothing.
          livenessProbe:
            httpGet:
              path: /livez
              port: admin
              scheme: HTTPS
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # The answer may take a second. An election ends before the third failure.
          readinessProbe:
            httpGet:
              path: /readyz
              port: admin
              scheme: HTTPS
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 3
          resources:
            requests:
              cpu: 500m
              memory: 1Gi
            limits:
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/kvserver
            - name: tls  # without subPath, so that renewed certificates arrive
              mountPath: /etc/kvserver
              readOnly: true
      volumes:
        - name: tls
          secret:
            secretName: kvserver-tls
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
