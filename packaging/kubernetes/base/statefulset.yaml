# Generated from the chart by packaging/helm/write-manifests, with the values insecure=true.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    quorate/pod-checksum: 4ddc7a85662affc3
  labels:
    app.kubernetes.io/name: quorate
  name: quorate
spec:
  replicas: 3
  selector:
    matchLabels: {app.kubernetes.io/name: quorate}
  serviceName: quorate-servers
  # The ids of voters begin at 1, those of observers at 101.
  ordinals: {start: 1}
  # A new ensemble waits for all of its servers, so the first pod would never become ready alone.
  podManagementPolicy: Parallel
  # Nothing in the template depends on `replicas`, so scaling restarts no server.
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorate
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app.kubernetes.io/name: quorate
            topologyKey: kubernetes.io/hostname
      serviceAccountName: quorate
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      # The longest time that a pod waits to be removed from the ensemble, or until the quorum can do without it.
      terminationGracePeriodSeconds: 300
      containers:
      - name: quorate
        image: quorate:0.1.8
        resources:
          limits:
            memory: 1Gi
          requests:
            cpu: 500m
            memory: 1Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        command: [bash, /chart/membership, start, /docker-entrypoint.sh]
        args: [quorate, serve]
        lifecycle:
          preStop:
            exec:
              command: [bash, /chart/membership, stop]
        env:
        - name: QUORATE_SERVER_ID
          valueFrom:
            fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
        - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - {name: QUORATE_BACKUP_LABEL, value: "$(POD_NAMESPACE)/quorate"}
        - {name: QUORATE_DATA_DIR, value: "/data/quorate"}
        - {name: QUORATE_GRPC, value: "0.0.0.0:7181"}
        - {name: QUORATE_HEALTH, value: "0.0.0.0:7183"}
        - {name: QUORATE_HTTP, value: "0.0.0.0:7180"}
        - {name: QUORATE_INSECURE, value: "true"}
        - {name: QUORATE_PEER, value: "0.0.0.0:7182"}
        - {name: QUORATE_ZOOKEEPER, value: "0.0.0.0:2181"}
        - {name: QUORATE_ZOOKEEPER_CONNECTIONS_PER_ADDRESS, value: "0"}
        ports:
        - {name: zookeeper, containerPort: 2181}
        - {name: http, containerPort: 7180}
        - {name: grpc, containerPort: 7181}
        - {name: peer, containerPort: 7182}
        - {name: health, containerPort: 7183}
        # The port `health` opens when the server has loaded its data.
        startupProbe:
          httpGet: {path: /livez, port: health}
          periodSeconds: 2
          failureThreshold: 900
        livenessProbe:
          httpGet: {path: /livez, port: health}
          periodSeconds: 10
          failureThreshold: 6
        readinessProbe:
          httpGet: {path: /readyz, port: health}
          periodSeconds: 2
        volumeMounts:
        - {name: data, mountPath: /data}
        - {name: chart, mountPath: /chart, readOnly: true}
      volumes:
      - name: chart
        configMap: {name: quorate}
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes: [ReadWriteOnce]
      resources:
        requests: {storage: 10Gi}
