# Pods may read their Node object to find their zone, which is not available as an environment variable.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: carillon
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: carillon-zone
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: carillon-zone
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: carillon-zone
subjects:
  - kind: ServiceAccount
    name: carillon
    namespace: carillon
