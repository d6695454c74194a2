# Routes are only for hosts. HTTP and NATS are for pods with the label below, in this namespace.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: carillon
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: carillon
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: carillon
      ports:
        - { protocol: TCP, port: http }
        - { protocol: TCP, port: ops }
        - { protocol: TCP, port: nats }
        - { protocol: TCP, port: route }
        # Direct links, one port for each data thread.
        - { protocol: TCP, port: link-0 }
        - { protocol: TCP, port: link-1 }
        - { protocol: TCP, port: link-2 }
    - from:
        - podSelector:
            matchLabels:
              carillon.client: "true"
      ports:
        - { protocol: TCP, port: http }
        - { protocol: TCP, port: ops }
        - { protocol: TCP, port: nats }
        - { protocol: TCP, port: link-0 }
        - { protocol: TCP, port: link-1 }
        - { protocol: TCP, port: link-2 }
