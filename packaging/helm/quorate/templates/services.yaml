{{- define "quorate.services" -}}
{{- $name := include "quorate.setName" . -}}
{{- $labels := include "quorate.labels" . | fromYaml -}}
{{- /* A service mesh would take the protocol from the name of the port. */ -}}
{{- $opaque := ternary ", appProtocol: tcp" "" .Values.tls.enabled -}}
# For clients.
apiVersion: v1
kind: Service
{{ include "quorate.metadata" (list . $name $labels (.Values.service).annotations) }}
spec:
  {{- with (.Values.service).type }}
  type: {{ . }}
  {{- end }}
  {{- with (.Values.service).loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector: {{ include "quorate.labels" . }}
  ports:
  - {name: zookeeper, port: {{ include "quorate.zookeeperPort" . }}}
  - {name: http, port: 7180{{ $opaque }}}
  - {name: grpc, port: 7181{{ $opaque }}}
---
# Names of the single servers, such as quorate-1.quorate-servers. Servers need these names before they are ready.
apiVersion: v1
kind: Service
{{ include "quorate.metadata" (list . (printf "%s-servers" $name) $labels nil) }}
spec:
  selector: {{ include "quorate.labels" . }}
  clusterIP: None
  publishNotReadyAddresses: true
  ports:
  - {name: peer, port: 7182}
{{- end -}}
{{ include "quorate.forEachSet" (list . "quorate.services") }}
