{{/*
Parts that several templates share. `helm upgrade --reuse-values` takes the defaults of the installed chart, so each
template has to work without the values that were added later.
*/}}

{{/* Takes a name and an ending. The name of a stateful set or a cron job may have 52 characters. */}}
{{- define "quorate.shortened" -}}
{{ first . | trunc (sub 43 (len (last .)) | int) | trimSuffix "-" }}-{{ first . | sha256sum | trunc 8 }}{{ last . }}
{{- end }}

{{/* Name of the resources. A longer one works with some pod templates, and then has to stay, because it names volumes. */}}
{{- define "quorate.name" -}}
{{- $name := printf "%s%s" .Release.Name (contains "quorate" .Release.Name | ternary "" "-quorate") -}}
{{- if .Values.fullnameOverride -}}
{{ .Values.fullnameOverride }}
{{- else if or (le (len $name) 52) (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) -}}
{{ $name }}
{{- else -}}
{{ include "quorate.shortened" (list $name "-quorate") }}
{{- end }}
{{- end }}

{{- define "quorate.backupName" -}}
{{- $name := include "quorate.name" . -}}
{{ if le (len $name) 45 }}{{ $name }}-backup{{ else }}{{ include "quorate.shortened" (list $name "-backup") }}{{ end }}
{{- end }}

{{/* Takes a map of fields, and prints those that are not empty, each after a line break. */}}
{{- define "quorate.optional" -}}
{{- range $field, $value := . }}
{{- if $value }}
{{ dict $field $value | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{/* Takes the context, a name, labels and annotations. Of two labels with one key, that of the resource counts. */}}
{{- define "quorate.metadata" -}}
{{- $labels := merge (dict) (index . 2 | default dict) ((first .).Values.commonLabels | default dict) -}}
{{- $fields := dict "name" (index . 1) "labels" $labels "annotations" (index . 3) -}}
metadata:
  {{- include "quorate.optional" $fields | trim | nindent 2 }}
{{- end }}

{{/* Labels of the voters, or of the observers. Kubernetes refuses to change the selector of a stateful set. */}}
{{- define "quorate.labels" -}}
{app.kubernetes.io/name: {{ include "quorate.setName" . }}}
{{- end }}

{{- define "quorate.zookeeperPort" -}}
{{ ternary 2281 2181 .Values.tls.enabled }}
{{- end }}

{{- define "quorate.podSettings" -}}
enableServiceLinks: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
{{- range . }}
- name: {{ quote . }}
{{- end }}
{{- end }}
{{- include "quorate.optional" (pick .Values "nodeSelector" "tolerations" "priorityClassName") }}
{{- $security := fromYaml "{runAsNonRoot: true, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}" }}
{{- if not .Values.userFromPlatform }}
{{- $security = merge $security (dict "runAsUser" 1000 "runAsGroup" 1000 "fsGroup" 1000) }}
{{- end }}
securityContext:
  {{- mergeOverwrite $security (.Values.podSecurityContext | default dict) | toYaml | nindent 2 }}
{{- end }}

{{- define "quorate.containerSettings" -}}
image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- include "quorate.optional" (dict "imagePullPolicy" .Values.image.pullPolicy) }}
resources:
  {{- toYaml .Values.resources | nindent 2 }}
{{- $security := fromYaml "{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}" }}
securityContext:
  {{- mergeOverwrite $security (.Values.securityContext | default dict) | toYaml | nindent 2 }}
{{- end }}

{{/* Takes `storage` or `backups.storage`. */}}
{{- define "quorate.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ .size }}}
{{- end }}

{{/* Credentials of the command line with TLS, for changes of the members and for backups. */}}
{{- define "quorate.clientVariables" -}}
QUORATE_CA: /tls/ca.crt
{{- if .Values.tokens.enabled }}
QUORATE_TOKEN_FILE: /token/token
{{- else }}
QUORATE_CERT: /tls/tls.crt
QUORATE_KEY: /tls/tls.key
{{- end }}
{{- end }}

{{- define "quorate.clientMounts" -}}
- {name: tls, mountPath: /tls, readOnly: true}
{{- if .Values.tokens.enabled }}
- {name: token, mountPath: /token, readOnly: true}
{{- end }}
{{- end }}

{{- define "quorate.clientVolumes" -}}
- name: tls
  secret:
    secretName: {{ .Values.tls.secret | default (printf "%s-tls" (include "quorate.name" .)) }}
    {{- if and .isBackup .Values.tokens.enabled }}
    # The key of this certificate would let the job pose as a server.
    items: [{key: ca.crt, path: ca.crt}]
    {{- end }}
    defaultMode: 0440
{{- if .Values.tokens.enabled }}
- name: token
  projected:
    sources:
    - serviceAccountToken: {audience: quorate, path: token}
{{- end }}
{{- end }}

{{/*
Name of the secret with the operator's password that all servers share, or nothing. Only the job for backups needs one,
because it may reach any server. Servers with an auth file accept no such password, and clients send none without TLS.
*/}}
{{- define "quorate.passwordSecret" -}}
{{- if and .Values.backups.enabled .Values.tls.enabled (not .Values.tokens.enabled) -}}
{{ .Values.backups.passwordSecret | default (printf "%s-operator" (include "quorate.name" .)) }}
{{- end }}
{{- end }}

{{/* Takes the name of the secret. With `items`, Kubernetes reports a secret that lacks the key. */}}
{{- define "quorate.passwordVolume" -}}
- name: operator
  secret:
    secretName: {{ quote . }}
    items: [{key: operator.password, path: operator.password}]
    defaultMode: 0440
{{- end }}

{{/* Turns a map of variables into a container's list. Without toJson, 2000000 would become 2e+06. */}}
{{- define "quorate.env" -}}
{{- range $name, $value := . }}
- {name: {{ $name }}, value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}}
{{- end }}
{{- end }}
