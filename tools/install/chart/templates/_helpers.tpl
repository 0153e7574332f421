{{/* The name of the StatefulSet, and the start of all other names. */}}
{{- define "helenus.name" -}}
{{- $name := .Release.Name }}
{{- $suffix := .Values.nameOverride | default "helenus" }}
{{- if not (contains $suffix $name) }}{{ $name = printf "%s-%s" $name $suffix }}{{ end }}
{{- $name = .Values.fullnameOverride | default $name }}
{{- if gt (len $name) 52 }}
{{- fail (printf "the name %s is longer than 52 characters: set a shorter fullnameOverride" $name) }}
{{- end }}
{{- $name }}
{{- end }}

{{- define "helenus.secret" -}}
{{ .Values.existingSecret | default (include "helenus.name" .) }}
{{- end }}

{{/* As in Docker, the first part of a repository is a registry if it looks like a host. */}}
{{- define "helenus.image" -}}
{{- $repository := .Values.image.repository }}
{{- with (.Values.global).imageRegistry }}
{{- $path := regexReplaceAll "^([^/]*[.:][^/]*|localhost)/" $repository "" }}
{{- $prefix := printf "%s/" (trimSuffix "/" .) }}
{{- if not (hasPrefix $prefix $repository) }}{{ $repository = print $prefix $path }}{{ end }}
{{- end }}
{{- printf "%s:%s" $repository (.Values.image.tag | default .Chart.Version) }}
{{- end }}

{{/* Takes a probe's path, the user's settings, and the defaults. */}}
{{- define "helenus.probe" -}}
{{- $request := dict "httpGet" (dict "path" (index . 0) "port" "probes") }}
{{- merge $request (index . 1 | default dict) (index . 2) | toJson }}
{{- end }}

{{/* The overrides keep two copies of this chart in one release from selecting each other. */}}
{{- define "helenus.selector" -}}
app.kubernetes.io/name: {{ coalesce .Values.fullnameOverride .Values.nameOverride "helenus" }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "helenus.labels" -}}
{{ include "helenus.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: helenus-{{ .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* Refuses values that would have no effect, or could not work. */}}
{{- define "helenus.check" -}}
{{- with .Values }}
{{- if and (hasKey . "enabled") (not .enabled) }}
{{- fail "enabled=false needs a parent chart whose dependency has `condition: helenus.enabled`" }}
{{- end }}
{{- if and (.service).externalTrafficPolicy (not (has (.service).type (list "NodePort" "LoadBalancer"))) }}
{{- fail "service.externalTrafficPolicy needs service.type=LoadBalancer or NodePort" }}
{{- end }}
{{- if and (.service).loadBalancerSourceRanges (ne (toString (.service).type) "LoadBalancer") }}
{{- fail "service.loadBalancerSourceRanges needs service.type=LoadBalancer" }}
{{- end }}
{{- if and .seeds (.networkPolicy).enabled (not (.networkPolicy).peers) }}
{{- fail "with seeds, networkPolicy.peers must admit the nodes of the other datacenters" }}
{{- end }}
{{- if and .seeds (not .existingSecret) }}
{{- fail "seeds needs existingSecret, with the internode.key of the cluster to join" }}
{{- end }}
{{- if and .tls.requireClientCertificates (not .tls.secretName) }}
{{- fail "tls.requireClientCertificates needs tls.secretName" }}
{{- end }}
{{- if and .prometheus.podMonitor (not .prometheus.enabled) }}
{{- fail "prometheus.podMonitor needs prometheus.enabled" }}
{{- end }}
{{- range list "directory" "data_file_directories" "cluster_name" "data_center" "rack" "seeds"
    "seed_provider" "create_cluster" "replace_address_first_boot" "listen_address" "rpc_address"
    "broadcast_rpc_address" "listen_interface" "rpc_interface" "storage_port"
    "native_transport_port" "admin_address" "admin_port" "probe_port" "internode_key_file"
    "authenticator" "auth_superuser_password_file" "dynamodb_port" }}
{{- if hasKey $.Values.config . }}
{{- fail (printf "config.%s cannot be used, because the chart sets this option" .) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* helenus.yaml. helenus-pod adds the options that differ between the pods. */}}
{{- define "helenus.config" -}}
{{- with .Values }}
{{- $config := dict "cluster_name" .clusterName "data_center" .datacenter "probe_port" 7198
    "internode_key_file" "/etc/helenus-secret/internode.key"
    "allow_open_access" (or .prometheus.enabled (not .authentication)) }}
{{- if .dynamodb }}
{{- $_ := set $config "dynamodb_port" 8000 }}
{{- end }}
{{- if .authentication }}
{{- $_ := set $config "authenticator" "PasswordAuthenticator" }}
{{- $_ := set $config "auth_superuser_password_file" "/etc/helenus-secret/password" }}
{{- end }}
{{- if .tls.secretName }}
{{- $tls := dict "enabled" true "keystore" "/tmp/server.pem" }}
{{- if .tls.requireClientCertificates }}
{{- $_ := set $tls "require_client_auth" true }}
{{- $_ := set $tls "truststore" "/etc/helenus-tls/ca.crt" }}
{{- end }}
{{- $_ := set $config "client_encryption_options" $tls }}
{{- end }}
{{- if .backup.credentialsSecret }}
{{- $_ := set $config "backup_s3_credentials_file" "/etc/helenus-s3/credentials" }}
{{- end }}
{{- toYaml (mergeOverwrite $config (deepCopy .config)) }}
{{- end }}
{{- end }}

{{/* The Secrets that a pod mounts, each at /etc/helenus-KEY. */}}
{{- define "helenus.mounted" -}}
secret: {{ include "helenus.secret" . | quote }}
{{- with .Values.tls.secretName }}
tls: {{ quote . }}
{{- end }}
{{- with .Values.backup.credentialsSecret }}
s3: {{ quote . }}
{{- end }}
{{- with .Values.backup.keySecret }}
backup: {{ quote . }}
{{- end }}
{{- end }}

{{/* The arguments of nodetool that turn the continuous backup on. */}}
{{- define "helenus.backup" -}}
{{- with .Values.backup }}
{{- $words := list "backup" "--continuous" "--keep" .keep }}
{{- if .baseInterval }}
{{- $words = concat $words (list "--base-interval" .baseInterval) }}
{{- end }}
{{- if .keySecret }}
{{- $words = concat $words (list "--key-file" "/etc/helenus-backup/backup.key") }}
{{- end }}
{{- toJson (append $words .location) }}
{{- end }}
{{- end }}
