# Use this instead of base to let the cluster set the number of replicas itself. See docs/autoscaling.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: carillon
resources:
  - ../base
  - access.yaml
patches:
  - path: host.yaml
  - path: spread.yaml
    target: { kind: StatefulSet, name: carillon }
