apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "helenus.name" . }}
  labels: {{- include "helenus.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "helenus.selector" . | nindent 6 }}
