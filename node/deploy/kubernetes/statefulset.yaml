apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rivven
  labels: {app.kubernetes.io/name: rivven}
spec:
  serviceName: rivven
  replicas: 3
  selector:
    matchLabels: {app.kubernetes.io/name: rivven}
  # All nodes start at once, because they wait for each other to form the cluster. Updates still replace one after the other.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  minReadySeconds: 5
  template:
    metadata:
      labels: {app.kubernetes.io/name: rivven}
      annotations:
        kubectl.kubernetes.io/default-container: node
        prometheus.io/scrape: "true"
        prometheus.io/port: "9095"
    spec:
      # Longer than --drain-timeout, so that a node is never killed while it hands over.
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        # A volume stays in its first zone. If all your machines have a zone, DoNotSchedule makes the spread certain.
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: rivven}
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: rivven}
      # The scheduler ignores both constraints on machines without a zone. This keeps the pods apart there too.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: rivven}
      containers:
        - name: node
          image: rivven-node
          args: ["run", "--config", "/etc/rivven/node.yaml", "--drain-timeout", "30s"]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            # Kubernetes 1.35 and later copy this label from the machine. Without the label, the node has no zone.
            - name: RIVVEN_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - name: RIVVEN_ADVERTISE_ADDRESS
              value: "$(POD_NAME).rivven.$(POD_NAMESPACE).svc:9093"
            - name: RIVVEN_TLS_CA
              value: /etc/rivven/tls/ca.pem
            - name: RIVVEN_TLS_CERT
              value: "/etc/rivven/tls/$(POD_NAME).pem"
            - name: RIVVEN_TLS_KEY
              value: "/etc/rivven/tls/$(POD_NAME).key"
          ports:
            - name: cluster
              containerPort: 9093
              protocol: UDP
            # With remote.tcp in node.yaml:
            # - name: cluster-tcp
            #   containerPort: 9093
            #   protocol: TCP
            - name: gossip
              containerPort: 7946
              protocol: UDP
            - name: health
              containerPort: 9095
              protocol: TCP
          # The node is alive as long as its parts answer, with or without a quorum: a restart would not bring back a quorum.
          livenessProbe:
            httpGet:
              path: /livez
              port: health
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            periodSeconds: 2
            timeoutSeconds: 5
          startupProbe:
            httpGet:
              path: /livez
              port: health
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 300 # as --start-timeout: a long log is read before the node answers
          resources:
            requests:
              cpu: 250m
              memory: 512Mi
            limits:
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          volumeMounts:
            - name: data
              mountPath: /var/lib/rivven
            - name: config
              mountPath: /etc/rivven/node.yaml
              subPath: node.yaml
              readOnly: true
            - name: own-tls
              mountPath: /etc/rivven/tls
              readOnly: true
        # The pods of a StatefulSet have the same volumes, and a subPath never sees a renewal. So two
        # containers that open no port copy this node's key, and the node can't read the others'.
        - name: renewed-certificate
          image: rivven-node
          args: ["tls", "cert", "copy", "/all/ca.pem", "/all/$(POD_NAME).pem", "/all/$(POD_NAME).key", "/own", "--every", "10s"]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          resources:
            requests: {cpu: 5m, memory: 32Mi}
            limits: {memory: 64Mi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: ["ALL"]}}
          volumeMounts:
            - {name: tls, mountPath: /all, readOnly: true}
            - {name: own-tls, mountPath: /own}
      initContainers:
        - name: first-certificate
          image: rivven-node
          args: ["tls", "cert", "copy", "/all/ca.pem", "/all/$(POD_NAME).pem", "/all/$(POD_NAME).key", "/own"]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          resources:
            requests: {cpu: 5m, memory: 32Mi}
            limits: {memory: 64Mi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: ["ALL"]}}
          volumeMounts:
            - {name: tls, mountPath: /all, readOnly: true}
            - {name: own-tls, mountPath: /own}
      volumes:
        - name: own-tls
          emptyDir: {medium: Memory, sizeLimit: 8Mi}
        - name: config
          configMap:
            name: rivven-config
        - name: tls
          secret:
            secretName: rivven-tls
            defaultMode: 0440
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: ["ReadWriteOnce"]
        resources:
          requests:
            storage: 10Gi
