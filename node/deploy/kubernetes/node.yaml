# The configuration of all nodes. Variables in statefulset.yaml set what differs between them.
cluster:
  node_id: auto # rivven-0 is node 1
  raft:
    # The nodes that form the cluster at its first start. Nodes that are added later join through them.
    peers:
      - "1@rivven-0.rivven:9093"
      - "2@rivven-1.rivven:9093"
      - "3@rivven-2.rivven:9093"
  # To carry the heavy traffic between nodes over TCP, add this, and the port "cluster-tcp" in statefulset.yaml and service.yaml:
  # remote:
  #   tcp: true
  admin:
    # Reached with "kubectl exec" and "kubectl port-forward" only.
    bind_address: "127.0.0.1:9094"
    # For the probes and Prometheus.
    health_address: "0.0.0.0:9095"
