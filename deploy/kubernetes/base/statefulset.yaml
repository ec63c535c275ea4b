apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: postoffice
spec:
  serviceName: postoffice-nodes
  # Set another number in your kustomization: the next apply would undo `kubectl scale`.
  replicas: 3
  # A node alone is never ready, so that one by one none would start. It cannot be changed
  # later.
  podManagementPolicy: Parallel
  # A node that has just caught up proves itself before the next one is replaced.
  minReadySeconds: 10
  # Only a person deletes a volume.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {app.kubernetes.io/name: postoffice}
  template:
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Drain and shutdown delay take 10 s side by side; the rest is reserve.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsUser: 999
        runAsGroup: 999
        runAsNonRoot: true
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # Hard rules would leave pods pending on small clusters and after a move.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: postoffice}
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: postoffice}
      containers:
        - name: postoffice
          image: postoffice
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # The names of the StatefulSet and of its headless Service.
            - {name: SET, value: postoffice}
            - {name: NODES, value: postoffice-nodes}
            # Names, not the pods' addresses: these change.
            - {name: POSTOFFICE_RAFT_ADVERTISE, value: "$(POD_NAME).$(NODES):4001"}
            - {name: POSTOFFICE_ADVERTISE_URL, value: "http://$(POD_NAME).$(NODES):4000"}
            # IPv6 and IPv4.
            - {name: POSTOFFICE_RAFT_LISTEN, value: "[::]:4001"}
            # A pod that is scaled up again finds the volume of a member that was removed.
            - {name: POSTOFFICE_REJOIN, value: "true"}
            # The first members, always these three. Pods that it does not name join them.
            - name: POSTOFFICE_INITIAL_CLUSTER
              value: "1=$(SET)-0.$(NODES):4001,2=$(SET)-1.$(NODES):4001,3=$(SET)-2.$(NODES):4001"
            - {name: POSTOFFICE_CLUSTER_SECRET_FILE, value: /secrets/cluster-secret}
            - {name: POSTOFFICE_API_TOKENS_FILE, value: /secrets/tokens}
          ports:
            - {name: http, containerPort: 4000}
            - {name: raft, containerPort: 4001}
          # The port opens once log and store were read: half an hour for a large one.
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 5
            failureThreshold: 360
          # Never /readyz: without a majority that would restart the healthy rest.
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Not /readyz/write: a full disk is answered with 507, which tells clients more
          # than a refused connection.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          # No limit of CPU: it would freeze the node for parts of each 100 ms, and
          # heartbeats with it.
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            # Whole, without subPath: only then are changed files seen.
            - {name: secrets, mountPath: /secrets, readOnly: true}
      volumes:
        - name: secrets
          secret: {secretName: postoffice, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        # Twice the state (a rebuilt node has two for a while), the search index, 2 GiB of
        # log and reserve.
        resources: {requests: {storage: 20Gi}}
