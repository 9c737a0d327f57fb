{{- define "leasecache.labels" -}}
app.kubernetes.io/name: leasecache
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}
