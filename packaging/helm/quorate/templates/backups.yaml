{{- if .Values.backups.enabled -}}
{{- $name := include "quorate.name" . -}}
apiVersion: v1
kind: PersistentVolumeClaim
# The backups stay when the release is uninstalled.
{{ include "quorate.metadata" (list . (printf "%s-backups" $name) nil (dict "helm.sh/resource-policy" "keep")) }}
spec:
  {{- include "quorate.claim" .Values.backups.storage | nindent 2 }}
{{- $account := $name }}
{{- if .Values.backups.ownAccount }}
{{- $account = include "quorate.backupName" . }}
---
apiVersion: v1
kind: ServiceAccount
{{ include "quorate.metadata" (list . $account nil nil) }}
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
        {{- $labels := dict "app.kubernetes.io/name" (printf "%s-backup" $name) "quorate-client" "true" }}
        {{- $labels = merge $labels (.Values.backups.podLabels | default dict) }}
        {{- include "quorate.metadata" (list . "" $labels .Values.backups.podAnnotations) | nindent 8 }}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          serviceAccountName: {{ $account }}
          {{- include "quorate.podSettings" . | nindent 10 }}
          containers:
          - name: backup
            args: [quorate, backup, --keep, {{ quote .Values.backups.keep }}, /backups]
            env:
            - {name: QUORATE_SERVER, value: "{{ if .Values.tls.enabled }}https://{{ end }}{{ $name }}:7181"}
            {{- if .Values.tls.enabled }}
            {{- include "quorate.env" (include "quorate.clientVariables" . | fromYaml) | trim | nindent 12 }}
            {{- end }}
            # The verification loads the backup, which takes as much memory as in a server.
            {{- include "quorate.containerSettings" . | nindent 12 }}
            volumeMounts:
            - {name: backups, mountPath: /backups}
            {{- if .Values.tls.enabled }}
            {{- include "quorate.clientMounts" . | nindent 12 }}
            {{- end }}
          volumes:
          - name: backups
            persistentVolumeClaim: {claimName: {{ $name }}-backups}
          {{- if .Values.tls.enabled }}
          {{- include "quorate.clientVolumes" . | nindent 10 }}
          {{- end }}
{{- end }}
