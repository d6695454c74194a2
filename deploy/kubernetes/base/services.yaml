# Gives each host a DNS name, such as carillon-0.carillon.carillon.svc. The names resolve before a host is ready, because hosts use
# them to find each other.
apiVersion: v1
kind: Service
metadata:
  name: carillon
  labels:
    app.kubernetes.io/name: carillon
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: carillon
  ports:
    - { name: http, port: 7070, targetPort: http }
    - { name: ops, port: 7170, targetPort: ops }
    - { name: nats, port: 7420, targetPort: nats }
    - { name: route, port: 7620, targetPort: route }
---
# Routes to any host that is ready, for clients that do not know the hosts yet.
apiVersion: v1
kind: Service
metadata:
  name: carillon-clients
  labels:
    app.kubernetes.io/name: carillon
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: carillon
  ports:
    - { name: http, port: 7070, targetPort: http }
    - { name: nats, port: 7420, targetPort: nats }
