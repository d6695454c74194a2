# Make the zone spread mandatory. A node autoscaler ignores a soft constraint, and would add nodes in any zone.
# This is a JSON patch, since a merge would add a second constraint, which `kubectl apply` cannot tell from the first.
- op: replace
  path: /spec/template/spec/topologySpreadConstraints/0/whenUnsatisfiable
  value: DoNotSchedule
# Otherwise a zone that is down or reserved counts as empty, and keeps pods in other zones from returning to their volumes.
- op: add
  path: /spec/template/spec/topologySpreadConstraints/0/nodeTaintsPolicy
  value: Honor
