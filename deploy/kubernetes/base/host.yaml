apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: carillon
  labels:
    app.kubernetes.io/name: carillon
spec:
  serviceName: carillon
  # replicas is omitted, because applying this file would otherwise reset the number that `kubectl scale` or the autoscaler has set.
  # Start all pods at once, so that new pods join together and pods do not wait for each other after a full outage.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  # ../update.sh replaces the pods. A rolling update would stop the next pod even while another one is down.
  updateStrategy:
    type: OnDelete
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      app.kubernetes.io/name: carillon
  template:
    metadata:
      labels:
        app.kubernetes.io/name: carillon
    spec:
      serviceAccountName: carillon
      automountServiceAccountToken: false
      # A service named carillon would otherwise set CARILLON_* environment variables, which look like settings.
      enableServiceLinks: false
      # After draining, a host needs a few seconds to stop. Killing it loses no data, but makes the next start slower.
      terminationGracePeriodSeconds: 190
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: carillon
      # These are the same zones that the ring spreads replicas over: see the init container.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: carillon
      initContainers:
        - name: zone
          image: carillon:0.10.0
          command: [node, /opt/zone/zone.mjs, /run/carillon/settings/carillon.yaml]
          env:
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: NODE_EXTRA_CA_CERTS
              value: /run/account/ca.crt
          securityContext: &closed
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          resources:
            requests: { cpu: 50m, memory: 64Mi }
            limits: { memory: 128Mi }
          volumeMounts:
            - { name: zone, mountPath: /opt/zone, readOnly: true }
            - { name: account, mountPath: /run/account, readOnly: true }
            - { name: settings, mountPath: /run/carillon/settings }
      containers:
        - name: host
          image: carillon:0.10.0
          args: [host]
          env:
            - name: CARILLON_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: CARILLON_ADVERTISE
              value: $(CARILLON_NAME).carillon.$(POD_NAMESPACE).svc
            - name: CARILLON_JOIN
              value: carillon-0.carillon.$(POD_NAMESPACE).svc:7620,carillon-1.carillon.$(POD_NAMESPACE).svc:7620,carillon-2.carillon.$(POD_NAMESPACE).svc:7620
            # Initial size of the set. Until this many hosts have joined for the first time, a write needs a quorum of them.
            - { name: CARILLON_FOUNDING_HOSTS, value: "3" }
            # A host that is down for 30 minutes is replaced by a spare, or its partitions are copied to the other hosts.
            - { name: CARILLON_HEAL_AFTER_MS, value: "1800000" }
            - { name: CARILLON_BIND, value: 0.0.0.0 }
            # The probes below use this port, so that pods stay ready when applications overload the main HTTP port.
            - { name: CARILLON_OPS_PORT, value: "7170" }
            # A pod that is deleted keeps serving until no new clients are sent to it.
            - { name: CARILLON_HTTP_DRAIN_MS, value: "7000" }
            - { name: CARILLON_CONFIG, value: /run/carillon/settings/carillon.yaml }
            - { name: CARILLON_DATA, value: /var/lib/carillon/host }
            # One less than the CPU limit below. The remaining core is for nats-server, the HTTP interface and repair.
            - { name: CARILLON_THREADS, value: "3" }
            - { name: CARILLON_TOKEN_FILE, value: /run/carillon/credentials/token }
            - { name: CARILLON_CLUSTER_SECRET_FILE, value: /run/carillon/credentials/cluster-secret }
            - { name: CARILLON_TLS_CA, value: /run/carillon/tls/ca.crt }
            - { name: CARILLON_TLS_CERT, value: /run/carillon/tls/tls.crt }
            - { name: CARILLON_TLS_KEY, value: /run/carillon/tls/tls.key }
          ports:
            - { name: http, containerPort: 7070 }
            - { name: ops, containerPort: 7170 }
            - { name: nats, containerPort: 7420 }
            - { name: route, containerPort: 7620 }
            # Direct links, one for each data thread.
            - { name: link-0, containerPort: 7520 }
            - { name: link-1, containerPort: 7521 }
            - { name: link-2, containerPort: 7522 }
          # Twelve hours, because the first start from a snapshot reads the whole table. A host that fails to start exits by itself.
          startupProbe:
            httpGet: { path: /healthz, port: ops, scheme: HTTPS }
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 8640
          livenessProbe:
            httpGet: { path: /healthz, port: ops, scheme: HTTPS }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Checks only whether this pod can serve requests. /readyz also requires a quorum, so losing the quorum would make every pod
          # unready. Reads that need fewer replicas would then fail too, and clients would not learn why requests are refused.
          readinessProbe:
            httpGet: { path: "/healthz?ready", port: ops, scheme: HTTPS }
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          securityContext: *closed
          resources:
            requests: { cpu: "1", memory: 1Gi }
            limits: { cpu: "4", memory: 2Gi }
          volumeMounts:
            - { name: data, mountPath: /var/lib/carillon }
            - { name: settings, mountPath: /run/carillon/settings, readOnly: true }
            - { name: credentials, mountPath: /run/carillon/credentials, readOnly: true }
            - { name: tls, mountPath: /run/carillon/tls, readOnly: true }
            - { name: temporary, mountPath: /tmp }
      volumes:
        - name: settings
          emptyDir: { medium: Memory, sizeLimit: 1Mi }
        - name: temporary
          emptyDir: { sizeLimit: 64Mi }
        - name: zone
          configMap:
            name: carillon-zone
        - name: account
          projected:
            sources:
              - serviceAccountToken: { path: token, expirationSeconds: 600 }
              - configMap:
                  name: kube-root-ca.crt
                  items:
                    - { key: ca.crt, path: ca.crt }
        - name: credentials
          secret:
            secretName: carillon-credentials
            # 0440
            defaultMode: 288
        - name: tls
          secret:
            secretName: carillon-tls
            # 0440
            defaultMode: 288
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
