# Limits traffic to and from lockwarden. It needs a network plugin that enforces NetworkPolicies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: lockwarden
  namespace: lockwarden-system
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: lockwarden
      app.kubernetes.io/component: webhook
  policyTypes: [Ingress, Egress]
  ingress:
    # Reviews. API servers call from node, tunnel or provider addresses, which no selector matches. If you know yours, add `from: [{
    # ipBlock: { cidr: ... } }]`. SECURITY.md describes the risk of leaving the port open.
    - ports:
        - port: 9443
          protocol: TCP
    # Health and metrics, for pods in this namespace and in labelled ones. The node's kubelet always has access.
    - from:
        - podSelector: {}
        - namespaceSelector:
            matchLabels:
              lockwarden.dev/metrics: scrape
      ports:
        - port: 8080
          protocol: TCP
  egress:
    # The API server, which no selector matches either. LIMIT: its usual ports behind the Service `kubernetes`, for cloud providers, kubeadm
    # and kind, minikube, and MicroK8s.
    - ports:
        - port: 443
          protocol: TCP
        - port: 6443
          protocol: TCP
        - port: 8443
          protocol: TCP
        - port: 16443
          protocol: TCP
    # DNS: on AKS and Gardener, pods find the API server by name. Gardener's DNS listens on 8053.
    # SOURCE: https://gardener.cloud/docs/gardener/networking/custom-dns-config/
    - ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
        - port: 8053
          protocol: UDP
        - port: 8053
          protocol: TCP
