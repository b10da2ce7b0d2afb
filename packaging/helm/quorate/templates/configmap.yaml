{{- if and .Values.tokens.enabled (not .Values.tls.enabled) }}
{{- fail "tokens.enabled needs tls.enabled: without TLS, others in the network can read tokens" }}
{{- else if and .Values.tls.enabled .Values.insecure }}
{{- fail "tls.enabled and insecure exclude each other: set one of them to false" }}
{{- else if not (or .Values.tls.enabled .Values.insecure) }}
{{- fail "choose how the servers are protected: set tls.enabled=true, which needs certificates, or insecure=true, which lets every pod that reaches them read and change the data. A release that runs without TLS needs insecure=true" }}
{{- end -}}
# The files in /chart of each server.
apiVersion: v1
kind: ConfigMap
{{ include "quorate.metadata" (list . (include "quorate.name" .) nil nil) }}
data:
  membership: |
    {{- .Files.Get "files/membership" | trim | nindent 4 | replace "\n    \n" "\n\n" }}
  {{- if .Values.tokens.enabled }}
  auth.toml: |
    # From the value tokens.authFile.
    {{- .Values.tokens.authFile | nindent 4 }}

    [issuer.k8s]
    issuer = {{ quote .Values.tokens.issuer }}
    keys = "https://kubernetes.default.svc/openid/v1/jwks"
    keys_ca = "/var/run/secrets/kubernetes.io/serviceaccount/ca.crt"
    keys_token_file = "/var/run/secrets/kubernetes.io/serviceaccount/token"
    scopes = []

    # The pods of servers change the members. A restore uses their account, too.
    [[grant]]
    to = "jwt:k8s/system:serviceaccount:{{ .Release.Namespace }}:{{ include "quorate.name" . }}"
    scopes = ["cluster:read", "cluster:admin"]
    {{- if .Values.backups.enabled }}

    [[grant]]
    to = "jwt:k8s/system:serviceaccount:{{ .Release.Namespace }}:{{ include "quorate.backupName" . }}"
    scopes = ["cluster:backup"]
    {{- end }}
  {{- end }}
