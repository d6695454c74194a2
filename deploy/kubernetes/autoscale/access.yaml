# The pods' service account may only read and set the number of replicas of its own StatefulSet.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: carillon-autoscaler
rules:
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [carillon]
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: carillon-autoscaler
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: carillon-autoscaler
subjects:
  - kind: ServiceAccount
    name: carillon
    namespace: carillon
