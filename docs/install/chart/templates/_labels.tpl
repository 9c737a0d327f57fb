{{- define "leasecache.labels" -}}
app.kubernetes.io/name: leasecache
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- /* Another name, so that the services and the budget of the nodes do not select followers. */}}
{{- define "leasecache.followerLabels" -}}
app.kubernetes.io/name: leasecache-follower
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}
