{{/* Observers are a second stateful set, from the same templates as the voters. */}}

{{/* The script `membership` computes the same name: to pass it in a variable would restart the voters. */}}
{{- define "quorate.observersName" -}}
{{- $name := include "quorate.name" . -}}
{{ if le (len $name) 42 }}{{ $name }}-observers{{ else }}{{ include "quorate.shortened" (list $name "-observers") }}{{ end }}
{{- end }}

{{- define "quorate.setName" -}}
{{ include (empty .isObserver | ternary "quorate.name" "quorate.observersName") . }}
{{- end }}

{{/* Takes the context and the name of a template. Renders it for the voters, and for observers with their values. */}}
{{- define "quorate.forEachSet" -}}
{{- $root := first . -}}
{{ include (last .) $root }}
{{- $own := $root.Values.observers | default dict }}
{{- if $own.replicas }}
{{- $values := deepCopy $root.Values }}
{{- $resources := $own.resources | default (fromYaml "{requests: {cpu: 500m, memory: 2Gi}, limits: {memory: 2Gi}}") }}
{{- $env := mergeOverwrite ($values.env | default dict) ($own.env | default dict) }}
{{- range $key, $value := dict "replicas" $own.replicas "resources" $resources "env" $env "service" $own.service "separateNodes" false }}
{{- $_ := set $values $key $value }}
{{- end }}
{{- if $env.QUORATE_MEMBER }}
{{- fail "observers cannot join while you manage the members yourself: remove QUORATE_MEMBER, or set observers.replicas=0" }}
{{- else if gt (int $root.Values.replicas) 100 }}
{{- fail "the ids of observers begin at 101: set replicas to at most 100" }}
{{- end }}
---
{{ include (last .) (dict "Values" $values "Release" $root.Release "Chart" $root.Chart "isObserver" true) }}
{{- end }}
{{- end }}

{{/* Selects voters and observers. After an upgrade to 0 observers, the network policy still has to cover those that stop. */}}
{{- define "quorate.allServers" -}}
{{- $observers := include "quorate.observersName" . -}}
{{- if or (.Values.observers).replicas (lookup "apps/v1" "StatefulSet" .Release.Namespace $observers) -}}
matchExpressions: [{key: app.kubernetes.io/name, operator: In, values: [{{ include "quorate.name" . }}, {{ $observers }}]}]
{{- else -}}
matchLabels: {{ include "quorate.labels" . }}
{{- end }}
{{- end }}
