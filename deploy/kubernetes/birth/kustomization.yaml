# Use this only for the first start, in which carillon-0 creates the cluster. If you used it later and carillon-0 had lost its volume,
# carillon-0 would create a second cluster.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base
patches:
  - path: founder.yaml
