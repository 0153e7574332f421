{{- if not .Values.existingSecret }}
{{- $name := include "helenus.name" . }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "helenus.labels" . | nindent 4 }}
  annotations:
    # The volumes outlive the release too, and the roles on them have this password.
    helm.sh/resource-policy: keep
{{- with lookup "v1" "Secret" .Release.Namespace $name }}
data: {{ toJson .data }}
{{- else }}
{{- $key := genSelfSignedCertWithKey "helenus" nil nil 3650 (genPrivateKey "ecdsa") }}
data:
  internode.key: {{ print $key.Key $key.Cert | b64enc }}
  password: {{ randAlphaNum 24 | b64enc }}
{{- end }}
{{- end }}
