# The pods write the data: which member of the cluster each of them runs.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "helenus.name" . }}-members
  labels: {{- include "helenus.labels" . | nindent 4 }}
