# A cluster of three nodes. README.md, one folder up, says how to use it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

resources:
  - service.yaml
  - statefulset.yaml
  - poddisruptionbudget.yaml
  - networkpolicy.yaml

# A change of the file gives the map another name, so the nodes restart one by one.
configMapGenerator:
  - name: rivven-config
    files:
      - node.yaml

images:
  - name: rivven-node
    newName: rivven-node
    newTag: latest
