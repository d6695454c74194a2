# A daily backup. Apply it in addition to base or autoscale: see docs/backup.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: carillon
resources:
  - job.yaml
