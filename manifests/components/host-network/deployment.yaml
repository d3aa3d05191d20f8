apiVersion: apps/v1
kind: Deployment
metadata:
  name: lockwarden
  namespace: lockwarden-system
spec:
  strategy:
    rollingUpdate:
      # Two replicas cannot share the ports of a node, so on two nodes there is no room for a third.
      maxUnavailable: 1
      maxSurge: 0
  template:
    spec:
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      containers:
        - name: lockwarden
          # Unusual ports, because 8080 and 9443 are often taken on a node.
          env:
            - name: LOCKWARDEN_PORT
              value: '19443'
            - name: LOCKWARDEN_HEALTH_PORT
              value: '18080'
          ports:
            - $patch: replace
            - name: webhook
              containerPort: 19443
              hostPort: 19443
              protocol: TCP
            - name: health
              containerPort: 18080
              hostPort: 18080
              protocol: TCP
