# Three servers without logins, for Kubernetes 1.29 to 1.34. Clients in the same namespace connect
# to pabal-bootstrap:9092. See docs/guides/kubernetes.md.

# Gives each pod a name. The servers need these names before they can become ready.
apiVersion: v1
kind: Service
metadata:
  name: pabal
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: pabal}
  ports:
    - {name: broker, port: 9092}
    - {name: controller, port: 9093}
    - {name: metrics, port: 9644}
---
# An address that never changes, so that a new client cannot begin in the wrong cluster.
apiVersion: v1
kind: Service
metadata:
  name: pabal-bootstrap
spec:
  selector: {app.kubernetes.io/name: pabal}
  ports:
    - {name: broker, port: 9092}
---
# The servers have no logins, so whoever reaches a port can use it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: pabal
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: pabal}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 9093}]  # Controllers: only the servers themselves.
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: pabal}
    - ports: [{port: 9092}]  # Clients: the pods of this namespace.
      from:
        - podSelector: {}
    - ports: [{port: 9644}]  # Probes and metrics: all, since Prometheus may run anywhere.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: pabal
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: pabal}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: pabal
spec:
  serviceName: pabal
  replicas: 3  # One for each voter below.
  podManagementPolicy: Parallel  # No pod is ready until two are running.
  selector:
    matchLabels: {app.kubernetes.io/name: pabal}
  template:
    metadata:
      labels: {app.kubernetes.io/name: pabal}
    spec:
      enableServiceLinks: false  # A service named kafka would add KAFKA_ variables.
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:  # A machine with two of the three voters would take the majority down with it.
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: pabal}
      containers:
        - name: pabal
          image: registry.example.com/pabal:1
          command: [pabal, broker, --from-environment]
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: DOMAIN
              value: pabal.$(NAMESPACE).svc.cluster.local
            - name: CLUSTER_ID  # Must differ from that of every other cluster, and never change.
              value: pabal-$(NAMESPACE)
            - name: KAFKA_NODE_ID
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - name: KAFKA_PROCESS_ROLES
              value: broker,controller
            - name: KAFKA_CONTROLLER_QUORUM_VOTERS
              value: 0@pabal-0.$(DOMAIN):9093,1@pabal-1.$(DOMAIN):9093,2@pabal-2.$(DOMAIN):9093
            - name: KAFKA_CONTROLLER_LISTENER_NAMES
              value: CONTROLLER
            - name: KAFKA_LISTENERS  # The pod's name may not resolve yet.
              value: PLAINTEXT://:9092,CONTROLLER://:9093
            - name: KAFKA_ADVERTISED_LISTENERS
              value: PLAINTEXT://$(POD).$(DOMAIN):9092,CONTROLLER://$(POD).$(DOMAIN):9093
            - name: KAFKA_PABAL_METRICS_LISTENER
              value: 0.0.0.0:9644
            - name: KAFKA_PABAL_METRICS_MAX_GROUP_OFFSETS  # Turns the metrics of consumer lag on.
              value: "200000"
            - name: KAFKA_LOG_DIRS
              value: /var/lib/kafka/data
            - name: KAFKA_DEFAULT_REPLICATION_FACTOR
              value: "3"
            - name: KAFKA_MIN_INSYNC_REPLICAS
              value: "2"
            - name: KAFKA_PABAL_SHARDS  # The default would follow the machine's cores.
              value: "1"
          ports:
            - {name: broker, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            - {name: metrics, containerPort: 9644}
          resources:
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 2Gi}
          readinessProbe:
            httpGet: {path: /ready, port: 9644}
            # Updates and drains wait until DNS caches have dropped the pod's old address.
            # minReadySeconds would not delay drains, and before 1.34 not even updates.
            initialDelaySeconds: 45
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:  # Patient, because a restart does not make a slow disk faster.
            httpGet: {path: /health, port: 9644}
            periodSeconds: 20
            timeoutSeconds: 15
            failureThreshold: 6
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
