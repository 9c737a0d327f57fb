---
# Source: leasecache/templates/disruption.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: leasecache
  labels:
    app.kubernetes.io/name: leasecache
    app.kubernetes.io/instance: "leasecache"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: leasecache
      app.kubernetes.io/instance: "leasecache"

---
# Source: leasecache/templates/bootstrap.yaml
# Only a new cluster needs this number. In the pods' template, each change of it would restart them all.
apiVersion: v1
kind: ConfigMap
metadata:
  name: leasecache-bootstrap
  labels:
    app.kubernetes.io/name: leasecache
    app.kubernetes.io/instance: "leasecache"
data:
  replicas: "3"

---
# Source: leasecache/templates/services.yaml
# For clients: the nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: leasecache
  labels:
    app.kubernetes.io/name: leasecache
    app.kubernetes.io/instance: "leasecache"
spec:
  selector:
    app.kubernetes.io/name: leasecache
    app.kubernetes.io/instance: "leasecache"
  ports:
    - {name: clients, port: 11211, targetPort: clients}
    - {name: admin, port: 11212, targetPort: admin}
---
# Source: leasecache/templates/services.yaml
# The names of the nodes. No node gets ready before it has found the others.
apiVersion: v1
kind: Service
metadata:
  name: leasecache-nodes
  labels:
    app.kubernetes.io/name: leasecache
    app.kubernetes.io/instance: "leasecache"
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: leasecache
    app.kubernetes.io/instance: "leasecache"
  ports:
    - {name: cluster, port: 11213, targetPort: cluster}
    - {name: health, port: 11214, targetPort: health}

---
# Source: leasecache/templates/statefulset.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: leasecache
  labels:
    app.kubernetes.io/name: leasecache
    app.kubernetes.io/instance: "leasecache"
spec:
  serviceName: leasecache-nodes
  replicas: 3
  # The first pod does not get ready alone.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {partition: 0}
  selector:
    matchLabels:
      app.kubernetes.io/name: leasecache
      app.kubernetes.io/instance: "leasecache"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: leasecache
        app.kubernetes.io/instance: "leasecache"
      annotations:
        prometheus.io/port: "11214"
        prometheus.io/scheme: https
        prometheus.io/scrape: "true"
    spec:
      # A service named leasecached would add variables such as LEASECACHED_PORT, which look like settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 40
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: leasecached
          image: "localhost/leasecache:0.18.0-dev"
          args:
            - --node-id=$(POD_NAME)
            - --advertise=$(POD_NAME).leasecache-nodes.$(POD_NAMESPACE).svc
            - --join=leasecache-nodes.$(POD_NAMESPACE).svc:11213
            - --listen=:11211
            - --admin=:11212
            - --cluster=:11213
            - --health=:11214
            - --tls-dir=/tls
            - --memory=1024MiB
            - --max-connections=10000
            - --drain-timeout=30s
            - --log-format=json
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: LEASECACHED_BOOTSTRAP_EXPECT
              valueFrom: {configMapKeyRef: {name: leasecache-bootstrap, key: replicas}}
          ports:
            - {name: clients, containerPort: 11211}
            - {name: admin, containerPort: 11212}
            - {name: cluster, containerPort: 11213}
            - {name: health, containerPort: 11214}
          # A start may load many saved values.
          startupProbe:
            httpGet: {scheme: HTTPS, port: health, path: /healthz}
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {scheme: HTTPS, port: health, path: /healthz}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {scheme: HTTPS, port: health, path: /readyz}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          resources:
            requests: {cpu: "1", memory: 2005Mi}
            limits: {memory: 2005Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tls, mountPath: /tls, readOnly: true}
      volumes:
        - name: tls
          secret:
            secretName: "leasecache-tls"
            defaultMode: 288 # 0440
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: leasecache
                    app.kubernetes.io/instance: "leasecache"
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: "2Gi"}
