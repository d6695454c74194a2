apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: carillon
  namespace: carillon
spec:
  template:
    spec:
      containers:
        - name: host
          # Without CARILLON_JOIN, a host creates a new cluster. The other pods join this one, even if all start together.
          command:
            - /bin/sh
            - -c
            - if [ "$CARILLON_NAME" = carillon-0 ]; then export CARILLON_JOIN=; fi; exec /usr/bin/tini -- carillon "$@"
            - carillon
