# Spreads the app's clients over the nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: rivven-app
  labels: {app.kubernetes.io/name: rivven}
spec:
  selector: {app.kubernetes.io/name: rivven}
  ports:
    - name: app
      port: 8080
      protocol: TCP
