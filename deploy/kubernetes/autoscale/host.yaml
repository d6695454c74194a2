apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: carillon
  namespace: carillon
spec:
  # A host that has left must not return with its old data, so its claim is deleted with its pod. Only scale down by hand after a host has left.
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Delete
  template:
    spec:
      containers:
        - name: host
          env:
            - { name: CARILLON_AUTOSCALE, value: kubernetes }
            - { name: CARILLON_AUTOSCALE_HOSTS_MIN, value: "3" }
            - { name: CARILLON_AUTOSCALE_HOSTS_MAX, value: "9" }
          volumeMounts:
            - { name: autoscaler-account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
      volumes:
        - name: autoscaler-account
          projected:
            sources:
              - serviceAccountToken: { path: token, expirationSeconds: 3600 }
              - configMap:
                  name: kube-root-ca.crt
                  items:
                    - { key: ca.crt, path: ca.crt }
              - downwardAPI:
                  items:
                    - path: namespace
                      fieldRef: { fieldPath: metadata.namespace }
