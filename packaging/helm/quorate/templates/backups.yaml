{{- define "quorate.backupPod" -}}
{{- $name := include "quorate.name" . -}}
{{- $labels := dict "app.kubernetes.io/name" (printf "%s-backup" $name) "quorate-client" "true" }}
{{- $labels = merge $labels (.Values.backups.podLabels | default dict) }}
{{ include "quorate.metadata" (list . "" $labels .Values.backups.podAnnotations) }}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  serviceAccountName: {{ include "quorate.backupName" . }}
  {{- include "quorate.podSettings" . | nindent 2 }}
  containers:
  - name: backup
    args: [quorate, backup, --keep, {{ quote .Values.backups.keep }}, /backups]
    env:
    - {name: QUORATE_SERVER, value: "{{ if .Values.tls.enabled }}https://{{ end }}{{ $name }}:7181"}
    {{- if .Values.tls.enabled }}
    {{- include "quorate.env" (include "quorate.clientVariables" . | fromYaml) | trim | nindent 4 }}
    {{- with .Values.tls.domain }}
    # All servers have the same certificate, and its wildcard does not cover the name of the service.
    - {name: QUORATE_SERVER_NAME, value: {{ $name }}-1.{{ $name }}-servers.{{ . }}}
    {{- end }}
    {{- end }}
    {{- if include "quorate.passwordSecret" . }}
    - {name: QUORATE_PASSWORD_FILE, value: /operator/operator.password}
    {{- end }}
    # The verification loads the backup, which takes as much memory as in a server.
    {{- include "quorate.containerSettings" . | nindent 4 }}
    volumeMounts:
    - {name: backups, mountPath: /backups}
    {{- if .Values.tls.enabled }}
    {{- include "quorate.clientMounts" . | nindent 4 }}
    {{- end }}
    {{- if include "quorate.passwordSecret" . }}
    - {name: operator, mountPath: /operator, readOnly: true}
    {{- end }}
  volumes:
  - name: backups
    persistentVolumeClaim: {claimName: {{ $name }}-backups}
  {{- if .Values.tls.enabled }}
  {{- include "quorate.clientVolumes" (dict "Values" .Values "Release" .Release "isBackup" true) | nindent 2 }}
  {{- end }}
  {{- with include "quorate.passwordSecret" . }}
  {{- include "quorate.passwordVolume" . | nindent 2 }}
  {{- end }}
{{- end }}

{{- if .Values.backups.enabled -}}
{{- $name := include "quorate.name" . -}}
apiVersion: v1
kind: PersistentVolumeClaim
# The backups stay when the release is uninstalled.
{{ include "quorate.metadata" (list . (printf "%s-backups" $name) nil (dict "helm.sh/resource-policy" "keep")) }}
spec:
  {{- include "quorate.claim" .Values.backups.storage | nindent 2 }}
---
apiVersion: v1
kind: ServiceAccount
{{ include "quorate.metadata" (list . (include "quorate.backupName" .) nil nil) }}
{{- $secret := include "quorate.passwordSecret" . }}
{{- if and $secret (not .Values.backups.passwordSecret) }}
{{- $installed := lookup "v1" "Secret" .Release.Namespace $secret }}
---
# An upgrade keeps the password, because the servers read it only at their start.
apiVersion: v1
kind: Secret
{{ include "quorate.metadata" (list . $secret nil nil) }}
data:
  operator.password: {{ dig "data" "operator.password" (printf "operator:%s\n" (randAlphaNum 32) | b64enc) $installed }}
{{- end }}
---
apiVersion: batch/v1
kind: CronJob
{{ include "quorate.metadata" (list . (include "quorate.backupName" .) nil nil) }}
spec:
  schedule: {{ quote .Values.backups.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A job that hangs would prevent all later ones.
      activeDeadlineSeconds: 3600
      template:
        {{- include "quorate.backupPod" . | trim | nindent 8 }}
{{- $claim := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "%s-backups" $name) }}
{{- if ne (dig "status" "phase" "" $claim) "Bound" }}
{{- $pod := include "quorate.backupPod" . | fromYaml }}
{{- $_ := set (first $pod.spec.containers) "args" (list "quorate" "--version") }}
---
# Many storage classes bind a claim only when a pod uses it, and `helm install --wait` waits for that. This job takes no
# backup: after a new installation, that of an empty ensemble would displace one that is needed.
apiVersion: batch/v1
kind: Job
# The name changes with the pod, because Kubernetes refuses to change the pod of a job.
{{ include "quorate.metadata" (list . (printf "%s-bind-backups-%s" (trunc 41 $name) (toJson $pod | sha256sum | trunc 8)) nil nil) }}
spec:
  template:
    {{- toYaml $pod | nindent 4 }}
{{- end }}
{{- end }}
