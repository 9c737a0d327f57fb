# Only a new cluster needs this number. In the pods' template, each change of it would restart them all.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-bootstrap
  labels: {{- include "leasecache.labels" . | nindent 4 }}
data:
  replicas: {{ quote .Values.replicas }}
