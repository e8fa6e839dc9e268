# The metrics on port 9095 need no token, and name every team's topics and groups. So only the namespaces with the label
# rivven-metrics=true may reach that port. The kubelet's probes aren't affected, and all other ports stay open, because
# nodes, Kafka's clients and the admin API authenticate their peers, and an app decides for itself.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: rivven
  labels: {app.kubernetes.io/name: rivven}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: rivven}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {protocol: UDP}
        - {protocol: TCP, port: 1, endPort: 9094}
        - {protocol: TCP, port: 9096, endPort: 65535}
    - from:
        - namespaceSelector:
            matchLabels: {rivven-metrics: "true"}
      ports:
        - {protocol: TCP, port: 9095}
