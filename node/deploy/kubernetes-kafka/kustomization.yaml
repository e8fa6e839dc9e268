# The same cluster, which also stores events and serves Kafka's clients at rivven-kafka:9092, over TLS. It needs the secret
# rivven-tokens with the key "tokens", and node certificates that also name the host rivven-kafka: see docs/operate/kafka.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

resources:
  - ../kubernetes # or ../kubernetes-cert-manager, after adding rivven-kafka to the dnsNames of its certificates
  - service.yaml

patches:
  - target: {kind: StatefulSet, name: rivven}
    patch: |
      - {op: test, path: /spec/template/spec/containers/0/name, value: node}
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: RIVVEN_KAFKA_BIND_ADDRESS, value: "0.0.0.0:9092"}}
      # All nodes share one address. With "$(POD_NAME).rivven:9092", clients in this namespace go to the leaders directly.
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: RIVVEN_KAFKA_ADVERTISE_ADDRESS, value: "rivven-kafka:9092"}}
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: RIVVEN_ADMIN_TOKEN_FILE, value: /etc/rivven/access/tokens}}
      - {op: add, path: /spec/template/spec/containers/0/ports/-, value: {name: kafka, containerPort: 9092, protocol: TCP}}
      - {op: add, path: /spec/template/spec/containers/0/volumeMounts/-, value: {name: tokens, mountPath: /etc/rivven/access, readOnly: true}}
      - {op: add, path: /spec/template/spec/volumes/-, value: {name: tokens, secret: {secretName: rivven-tokens, defaultMode: 288}}}
      # The node keeps accepting clients while the service takes the pod out.
      - {op: add, path: /spec/template/spec/containers/0/lifecycle, value: {preStop: {sleep: {seconds: 5}}}}
