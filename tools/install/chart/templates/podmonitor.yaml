{{- if .Values.prometheus.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "helenus.name" . }}
  labels:
    {{- include "helenus.labels" . | nindent 4 }}
    {{- with .Values.prometheus.podMonitorLabels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  # The alerts of Helenus expect the job "helenus".
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "helenus.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      {{- if or .Values.nameOverride .Values.fullnameOverride }}
      relabelings: [{action: replace, targetLabel: job, replacement: helenus}]
      {{- end }}
{{- end }}
