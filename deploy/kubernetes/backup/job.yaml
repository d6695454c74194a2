# Choose a storage class that will not fail together with the hosts' volumes.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: carillon-backup
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 50Gi
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: carillon-backup
spec:
  schedule: 0 3 * * *
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # There is no deadline, because a large backup may take days. The command fails by itself if the cluster stops answering.
      backoffLimit: 2
      template:
        metadata:
          labels:
            carillon.client: "true"
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            fsGroup: 10001
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile:
              type: RuntimeDefault
          # The backup comes first, so that old backups are deleted only after a new one has succeeded.
          initContainers:
            - name: backup
              image: carillon:0.10.0
              args: [backup, /backups/carillon, --incremental, --verify]
              env:
                - { name: CARILLON_SERVERS, value: "tls://carillon-clients.carillon.svc:7420" }
                - { name: CARILLON_TOKEN_FILE, value: /run/carillon/credentials/token }
                - { name: CARILLON_TLS_CA, value: /run/carillon/tls/ca.crt }
              securityContext: &closed
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              resources: &resources
                requests: { cpu: 250m, memory: 256Mi }
                limits: { memory: 1Gi }
              volumeMounts:
                - { name: backups, mountPath: /backups }
                - { name: credentials, mountPath: /run/carillon/credentials, readOnly: true }
                - { name: tls, mountPath: /run/carillon/tls, readOnly: true }
          containers:
            - name: prune
              image: carillon:0.10.0
              args: [backup, prune, /backups/carillon, --keep, "14"]
              securityContext: *closed
              resources: *resources
              volumeMounts:
                - { name: backups, mountPath: /backups }
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: carillon-backup
            - name: credentials
              secret:
                secretName: carillon-backup
                # 0440
                defaultMode: 288
            # Mount only the CA certificate, not the hosts' private key.
            - name: tls
              secret:
                secretName: carillon-tls
                items:
                  - { key: ca.crt, path: ca.crt }
