# Gives each node a name, such as rivven-0.rivven, also before it is ready: the nodes find each other by these names to form the cluster.
apiVersion: v1
kind: Service
metadata:
  name: rivven
  labels: {app.kubernetes.io/name: rivven}
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: rivven}
  publishNotReadyAddresses: true
  ports:
    - name: cluster
      port: 9093
      protocol: UDP
    # With remote.tcp in node.yaml:
    # - name: cluster-tcp
    #   port: 9093
    #   protocol: TCP
    - name: gossip
      port: 7946
      protocol: UDP
    - name: health
      port: 9095
      protocol: TCP
