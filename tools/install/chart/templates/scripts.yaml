{{- if .Values.initScripts }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "helenus.name" . }}-scripts
  labels: {{- include "helenus.labels" . | nindent 4 }}
data:
  {{- range $name, $text := .Values.initScripts }}
  {{ quote $name }}: {{ quote $text }}
  {{- end }}
{{- end }}
