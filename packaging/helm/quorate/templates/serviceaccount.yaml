{{- $name := include "quorate.name" . -}}
# The pods may read `replicas` of the stateful sets of voters and observers, and nothing else.
apiVersion: v1
kind: ServiceAccount
{{ include "quorate.metadata" (list . $name nil (.Values.serviceAccount).annotations) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "quorate.metadata" (list . $name nil nil) }}
rules:
- apiGroups: [apps]
  resources: [statefulsets/scale]
  resourceNames: [{{ $name }}, {{ include "quorate.observersName" . }}]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "quorate.metadata" (list . $name nil nil) }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
- {kind: ServiceAccount, name: {{ $name }}}
