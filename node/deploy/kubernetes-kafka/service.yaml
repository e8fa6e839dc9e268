# Spreads Kafka's clients over the nodes that are ready. Any node serves any partition.
apiVersion: v1
kind: Service
metadata:
  name: rivven-kafka
  labels: {app.kubernetes.io/name: rivven}
spec:
  selector: {app.kubernetes.io/name: rivven}
  ports:
    - name: kafka
      port: 9092
      protocol: TCP
