# The cluster's certificate authority, and a certificate for each node. The URI names the node: "rivven" is the cluster's name, and the
# number is the node's id, which is one more than the number of its pod. To add a node, add a certificate here and a source in volumes.yaml.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: rivven-selfsigned
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: rivven-ca
spec:
  secretName: rivven-ca
  isCA: true
  commonName: rivven CA
  duration: 87600h
  privateKey:
    algorithm: ECDSA
    size: 256
    # The default is Always since cert-manager 1.18. With a new key, nodes would refuse each other.
    rotationPolicy: Never
  issuerRef:
    name: rivven-selfsigned
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: rivven-ca
spec:
  ca:
    secretName: rivven-ca
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: rivven-0
spec:
  secretName: rivven-0-tls
  uris: ["spiffe://rivven/node/1"]
  dnsNames: ["rivven-0.rivven", "localhost"]
  usages: ["digital signature", "server auth", "client auth"]
  duration: 2160h
  renewBefore: 720h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  issuerRef:
    name: rivven-ca
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: rivven-1
spec:
  secretName: rivven-1-tls
  uris: ["spiffe://rivven/node/2"]
  dnsNames: ["rivven-1.rivven", "localhost"]
  usages: ["digital signature", "server auth", "client auth"]
  duration: 2160h
  renewBefore: 720h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  issuerRef:
    name: rivven-ca
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: rivven-2
spec:
  secretName: rivven-2-tls
  uris: ["spiffe://rivven/node/3"]
  dnsNames: ["rivven-2.rivven", "localhost"]
  usages: ["digital signature", "server auth", "client auth"]
  duration: 2160h
  renewBefore: 720h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  issuerRef:
    name: rivven-ca
