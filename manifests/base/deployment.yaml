apiVersion: apps/v1
kind: Deployment
metadata:
  name: lockwarden
  namespace: lockwarden-system
spec:
  # Every replica answers reviews, and the elected leader does the other tasks. With two, one may stop at any time.
  replicas: 2
  # LIMIT: enough revisions for a rollback.
  revisionHistoryLimit: 5
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 0
      maxSurge: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: lockwarden
      app.kubernetes.io/component: webhook
  template:
    # The pods decline meshes and agents. The namespace is `restricted`, so what those add would often keep every new pod from being
    # created. To have one, see docs/reference/installation.md#meshes-and-agents.
    metadata:
      labels:
        app.kubernetes.io/name: lockwarden
        app.kubernetes.io/component: webhook
        sidecar.istio.io/inject: 'false'
        istio.io/dataplane-mode: none
        kuma.io/sidecar-injection: disabled
        admission.datadoghq.com/enabled: 'false'
        instana-autotrace: 'false'
      annotations:
        kubectl.kubernetes.io/default-container: lockwarden
        linkerd.io/inject: disabled
        consul.hashicorp.com/connect-inject: 'false'
        dynatrace.com/inject: 'false'
        # Unless told otherwise, EKS's CloudWatch add-on injects for all four languages.
        instrumentation.opentelemetry.io/inject-dotnet: 'false'
        instrumentation.opentelemetry.io/inject-java: 'false'
        instrumentation.opentelemetry.io/inject-nodejs: 'false'
        instrumentation.opentelemetry.io/inject-python: 'false'
    spec:
      serviceAccountName: lockwarden
      automountServiceAccountToken: true
      # The Service is called `lockwarden`, so service links would set `LOCKWARDEN_PORT=tcp://...`, which lockwarden reads as a setting.
      enableServiceLinks: false
      # Keeps Node from being the first process, which survives a SIGTERM until it has a handler. A replica that was stopped right after
      # its start would otherwise go on, and could lead.
      shareProcessNamespace: true
      # Evicted last, and scheduled before the workloads that wait for a leader.
      priorityClassName: system-cluster-critical
      # LIMIT: `--shutdown-grace-period` (100 s, because API servers keep idle connections for 90 s), plus 10 s to exit.
      terminationGracePeriodSeconds: 110
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      nodeSelector:
        kubernetes.io/os: linux
      # Both are only preferences, so that lockwarden also runs on a single node.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: lockwarden
                    app.kubernetes.io/component: webhook
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          # Spread each revision separately, or terminating replicas would count.
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: lockwarden
              app.kubernetes.io/component: webhook
      containers:
        - name: lockwarden
          image: ghcr.io/lockwarden/lockwarden:0.12.0@sha256:NO-IMAGE--run-lockwarden-install--or-set-newName-and-newTag-in-your-kustomization
          imagePullPolicy: IfNotPresent
          args:
            - serve
            - --namespace=$(POD_NAMESPACE)
            - --replica-name=$(POD_NAME)
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
          ports:
            - name: webhook
              containerPort: 9443
              protocol: TCP
            - name: health
              containerPort: 8080
              protocol: TCP
          # LIMIT: the process starts within two seconds, but may need a minute on a node that has just booted.
          startupProbe:
            httpGet: { path: /livez, port: health }
            periodSeconds: 1
            timeoutSeconds: 1
            failureThreshold: 60
          # Succeeds as long as the process responds. An outage of the API server must not restart replicas, because they would lose their
          # observations. LIMIT: a whole minute, for the same reason.
          livenessProbe:
            httpGet: { path: /livez, port: health }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # LIMIT: a hanging replica leaves the Service within six seconds. Three attempts, so that a short stall does not remove it.
          readinessProbe:
            httpGet: { path: /readyz, port: health }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          resources:
            requests:
              cpu: 100m
              memory: 128Mi
            limits:
              # No CPU limit: a throttled replica answers late, and after two seconds the write passes unchecked.
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
