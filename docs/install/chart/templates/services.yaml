# For clients: the nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "leasecache.labels" . | nindent 4 }}
spec:
  selector: {{- include "leasecache.labels" . | nindent 4 }}
  ports:
    - {name: clients, port: 11211, targetPort: clients}
    - {name: admin, port: 11212, targetPort: admin}
---
# The names of the nodes. No node gets ready before it has found the others.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{- include "leasecache.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "leasecache.labels" . | nindent 4 }}
  ports:
    - {name: cluster, port: 11213, targetPort: cluster}
    - {name: health, port: 11214, targetPort: health}
