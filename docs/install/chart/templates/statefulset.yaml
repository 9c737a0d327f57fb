{{- $nodes := printf "%s-nodes.$(POD_NAMESPACE).svc" .Release.Name -}}
{{- $memory := add (div (mul .Values.memoryMiB 4) 3) (div (mul .Values.maxConnections 64) 1000) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "leasecache.labels" . | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}-nodes
  replicas: {{ .Values.replicas }}
  # The first pod does not get ready alone.
  podManagementPolicy: Parallel
  updateStrategy:
    {{- if eq (.Values.updateStrategy | default "") "OnDelete" }}
    type: OnDelete
    rollingUpdate: null
    {{- else }}
    type: RollingUpdate
    rollingUpdate: {partition: 0}
    {{- end }}
  selector:
    matchLabels: {{- include "leasecache.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "leasecache.labels" . | nindent 8 }}
      annotations: {{- toYaml .Values.podAnnotations | nindent 8 }}
    spec:
      # A service named leasecached would add variables such as LEASECACHED_PORT, which look like settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ add .Values.drainSeconds 10 }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: leasecached
          image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
          args:
            - --node-id=$(POD_NAME)
            - --advertise=$(POD_NAME).{{ $nodes }}
            - --join={{ $nodes }}:11213
            {{- if .Values.zones }}
            - --zone=$(POD_ZONE)
            {{- end }}
            - --listen=:11211
            - --admin=:11212
            - --cluster=:11213
            - --health=:11214
            - --tls-dir=/tls
            - --memory={{ int .Values.memoryMiB }}MiB
            - --max-connections={{ int .Values.maxConnections }}
            - --drain-timeout={{ .Values.drainSeconds }}s
            - --log-format=json
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            {{- if .Values.zones }}
            - name: POD_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            {{- end }}
            - name: LEASECACHED_BOOTSTRAP_EXPECT
              valueFrom: {configMapKeyRef: {name: {{ .Release.Name }}-bootstrap, key: replicas}}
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
            requests: {cpu: {{ quote .Values.cpu }}, memory: {{ $memory }}Mi}
            limits: {memory: {{ $memory }}Mi}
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
            secretName: {{ .Values.tlsSecret | default (printf "%s-tls" .Release.Name) | quote }}
            defaultMode: 288 # 0440
      affinity:
        {{- with .Values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "leasecache.labels" . | nindent 20 }}
        {{- end }}
      {{- if .Values.zones }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "leasecache.labels" . | nindent 14 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}
