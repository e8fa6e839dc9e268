# The same cluster for an app that calls cli.MainWith and sets App.Listen. Its clients reach it at
# rivven-app:8080. It needs Kubernetes 1.30 or later.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

resources:
  - ../kubernetes # or ../kubernetes-cert-manager
  - service.yaml

patches:
  - target: {kind: StatefulSet, name: rivven}
    patch: |
      - {op: test, path: /spec/template/spec/containers/0/name, value: node}
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: "--listen=:8080"}
      - {op: add, path: /spec/template/spec/containers/0/ports/-, value: {name: app, containerPort: 8080, protocol: TCP}}
      # The app keeps accepting clients while the service takes the pod out.
      - {op: add, path: /spec/template/spec/containers/0/lifecycle, value: {preStop: {sleep: {seconds: 5}}}}
