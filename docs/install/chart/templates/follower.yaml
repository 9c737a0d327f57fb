{{- if (.Values.follower).mapping }}
{{- $name := printf "%s-follower" .Release.Name -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "leasecache.followerLabels" . | nindent 4 }}
binaryData:
  follow.toml: {{ b64enc .Values.follower.mapping }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- include "leasecache.followerLabels" . | nindent 4 }}
spec:
  replicas: {{ .Values.follower.replicas }}
  # A new follower starts beside an old one, and so need not flush.
  minReadySeconds: 10
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {{- include "leasecache.followerLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "leasecache.followerLabels" . | nindent 8 }}
      annotations:
        checksum/mapping: {{ sha256sum .Values.follower.mapping | quote }}
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: follower
          image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
          command: [/usr/bin/leasectl, follow, run, /config/follow.toml]
          args:
            {{- if and .Values.follower.postgres .Values.follower.mysql }}
            {{- fail "set only one of follower.postgres and follower.mysql" }}
            {{- else if .Values.follower.mysql }}
            - {{ printf "--mysql=%s" .Values.follower.mysql | quote }}
            {{- else }}
            - {{ printf "--postgres=%s" (required "follower.postgres or follower.mysql must name the database" .Values.follower.postgres) | quote }}
            {{- end }}
            - --server={{ .Release.Name }}.{{ .Release.Namespace }}.svc:11212
            - --health=:11215
            - --tls-ca=/config/ca.crt
            {{- range .Values.follower.extraArgs }}
            - {{ quote . }}
            {{- end }}
          # A follower that cannot reach its database must not replace one that can.
          readinessProbe:
            httpGet: {path: /readyz, port: 11215}
            periodSeconds: 2
          {{- if .Values.follower.databaseCASecret }}
          env:
            - {name: SSL_CERT_FILE, value: /config/database-ca.crt}
          {{- end }}
          envFrom:
            - secretRef: {name: {{ .Values.follower.secret | default $name | quote }}}
          # No limit, because a follower must hold the largest row of its tables.
          resources:
            requests: {cpu: 100m, memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /config, readOnly: true}
      volumes:
        - name: config
          projected:
            sources:
              - configMap: {name: {{ $name }}}
              - secret:
                  name: {{ .Values.tlsSecret | default (printf "%s-tls" .Release.Name) | quote }}
                  items: [{key: ca.crt, path: ca.crt}]
              {{- with .Values.follower.databaseCASecret }}
              - secret:
                  name: {{ quote . }}
                  items: [{key: ca.crt, path: database-ca.crt}]
              {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "leasecache.followerLabels" . | nindent 14 }}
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
{{- end }}
