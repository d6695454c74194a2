# Use this file only for the first start, in which host-1 creates the cluster. If you used it later and host-1 had lost its volume,
# host-1 would create a second cluster.
services:
  host-1:
    environment:
      CARILLON_JOIN: ""
