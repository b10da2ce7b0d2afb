{{/* The pod of a server. */}}

{{- define "quorate.serverVariables" -}}
{{- $name := include "quorate.name" . -}}
QUORATE_DATA_DIR: /data/quorate
QUORATE_PEER: 0.0.0.0:7182
QUORATE_HTTP: 0.0.0.0:7180
QUORATE_GRPC: 0.0.0.0:7181
QUORATE_HEALTH: 0.0.0.0:7183
QUORATE_BACKUP_LABEL: $(POD_NAMESPACE)/{{ $name }}
{{- if .isObserver }}
OBSERVER_OF: {{ $name }}
{{- end }}
{{- if not (or .Values.envFrom (pick (.Values.env | default dict) "QUORATE_CONFIG" "QUORATE_ZOOKEEPER_CONFIG")) }}
# Behind a sidecar or a load balancer, all clients have one address.
QUORATE_ZOOKEEPER_CONNECTIONS_PER_ADDRESS: "0"
{{- end }}
{{- if .Values.tls.enabled }}
QUORATE_ZOOKEEPER: none
QUORATE_ZOOKEEPER_TLS: 0.0.0.0:2281
QUORATE_TLS_CERT: /tls/tls.crt
QUORATE_TLS_KEY: /tls/tls.key
QUORATE_TLS_CLIENT_CA: /tls/ca.crt
QUORATE_PEER_TLS_CERT: /peer-tls/tls.crt
QUORATE_PEER_TLS_KEY: /peer-tls/tls.key
QUORATE_PEER_TLS_CA: /peer-tls/ca.crt
{{- $set := include "quorate.setName" . }}
{{- $domain := ternary "" "$(POD_NAMESPACE).svc" (empty .isObserver) }}
{{- with .Values.tls.domain }}
{{- if not (regexMatch (printf "^%s($|[.]svc($|[.]))" $.Release.Namespace) .) }}
{{- fail (printf "the pods have no names in %s: set tls.domain to a domain of the namespace, such as %s.svc" . $.Release.Namespace) }}
{{- end }}
{{- $domain = . }}
SERVERS_DOMAIN: {{ quote . }}
{{- end }}
QUORATE_SERVER: https://{{ $set }}-$(QUORATE_SERVER_ID).{{ $set }}-servers{{ with $domain }}.{{ . }}{{ end }}:7181
{{ include "quorate.clientVariables" . }}
{{- else }}
QUORATE_ZOOKEEPER: 0.0.0.0:2181
{{- end }}
{{- if .Values.insecure }}
# Clients need no credentials: the network policy says which pods may connect.
QUORATE_INSECURE: "true"
{{- end }}
{{- if .Values.tokens.enabled }}
QUORATE_AUTH: /chart/auth.toml
QUORATE_TLS_CLIENT_AUTH: optional
{{- end }}
{{- if include "quorate.passwordSecret" . }}
SHARED_PASSWORD_FILE: /operator/operator.password
{{- end }}
{{- end }}

{{- define "quorate.serverPod" -}}
{{- $name := include "quorate.name" . -}}
{{- $labels := include "quorate.labels" . | fromYaml -}}
{{ include "quorate.metadata" (list . "" (merge (dict) $labels (.Values.podLabels | default dict)) .Values.podAnnotations) }}
spec:
  {{- $servers := dict "labelSelector" (dict "matchLabels" $labels) }}
  {{- $affinity := .Values.affinity | default dict | deepCopy }}
  {{- if .Values.separateNodes }}
  {{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
  {{- $terms := append (dig "podAntiAffinity" $required list $affinity) (merge (dict "topologyKey" "kubernetes.io/hostname") $servers) }}
  {{- $affinity = mergeOverwrite $affinity (dict "podAntiAffinity" (dict $required $terms)) }}
  {{- end }}
  {{- $spread := list }}
  {{- range .Values.topologySpreadConstraints }}
  {{- $spread = append $spread (hasKey . "labelSelector" | ternary . (merge (dict) . $servers)) }}
  {{- end }}
  {{- $fields := dict "affinity" $affinity "topologySpreadConstraints" $spread "initContainers" .Values.initContainers }}
  {{- with include "quorate.optional" $fields }}
  {{- trim . | nindent 2 }}
  {{- end }}
  serviceAccountName: {{ include "quorate.name" . }}
  {{- include "quorate.podSettings" . | nindent 2 }}
  # The longest time that a pod waits to be removed from the ensemble, or until the quorum can do without it.
  terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 300 | int }}
  containers:
  - name: quorate
    {{- include "quorate.containerSettings" . | nindent 4 }}
    command: [bash, /chart/membership, start, /docker-entrypoint.sh]
    args: [quorate, serve]
    {{- if not .isObserver }}
    lifecycle:
      preStop:
        exec:
          command: [bash, /chart/membership, stop]
    {{- end }}
    env:
    - name: QUORATE_SERVER_ID
      valueFrom:
        fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
    - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
    - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
    {{- $variables := mergeOverwrite (include "quorate.serverVariables" . | fromYaml) (.Values.env | default dict) }}
    {{- include "quorate.env" $variables | trim | nindent 4 }}
    {{- with .Values.envFrom }}
    envFrom: {{ toJson . }}
    {{- end }}
    ports:
    - {name: zookeeper, containerPort: {{ include "quorate.zookeeperPort" . }}}
    - {name: http, containerPort: 7180}
    - {name: grpc, containerPort: 7181}
    - {name: peer, containerPort: 7182}
    - {name: health, containerPort: 7183}
    # The port `health` opens when the server has loaded its data.
    startupProbe:
      httpGet: {path: /livez, port: health}
      periodSeconds: 2
      failureThreshold: 900
    livenessProbe:
      httpGet: {path: /livez, port: health}
      periodSeconds: 10
      failureThreshold: 6
    readinessProbe:
      httpGet: {path: /readyz, port: health}
      periodSeconds: 2
    volumeMounts:
    - {name: data, mountPath: /data}
    - {name: chart, mountPath: /chart, readOnly: true}
    {{- if .Values.tls.enabled }}
    {{- include "quorate.clientMounts" . | nindent 4 }}
    - {name: peer-tls, mountPath: /peer-tls, readOnly: true}
    {{- end }}
    {{- if include "quorate.passwordSecret" . }}
    - {name: operator, mountPath: /operator, readOnly: true}
    {{- end }}
    {{- range $index, $secret := .Values.secrets }}
    - {name: secret-{{ $index }}, mountPath: /secrets/{{ $secret }}, readOnly: true}
    {{- end }}
    {{- with .Values.extraVolumeMounts }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .Values.extraContainers }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  volumes:
  - name: chart
    configMap: {name: {{ $name }}}
  {{- if .Values.tls.enabled }}
  {{- include "quorate.clientVolumes" . | nindent 2 }}
  - name: peer-tls
    secret: {secretName: {{ .Values.tls.peerSecret | default (printf "%s-peer-tls" $name) }}, defaultMode: 0440}
  {{- end }}
  {{- with include "quorate.passwordSecret" . }}
  {{- include "quorate.passwordVolume" . | nindent 2 }}
  {{- end }}
  {{- range $index, $secret := .Values.secrets }}
  - name: secret-{{ $index }}
    secret: {secretName: {{ quote $secret }}, defaultMode: 0440}
  {{- end }}
  {{- with .Values.extraVolumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
