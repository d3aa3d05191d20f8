{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- define "lockwarden.addOnPolicy" -}}
name: add-ons
spec:
  match:
    excludeNames:
      - kube-scheduler
      - kube-controller-manager
      - "*cloud-controller-manager*"
      - leader-election-controller
      - apiserver-*
      - kube-apiserver-*
      - konnectivity-*
      - cloud-provider-extraction-migration*
      - k3s*
      - rke2*
      - k0s-*
      - eks-*
      - gke-*
      - istio-analyze-leader
      - istio-clustertrustbundle-controller-election
      - istio-gateway-deployment*
      - istio-gateway-inferencepool*
      - istio-gateway-leader
      - istio-gateway-status-leader*
      - istio-ip-autoallocate
      - istio-leader
      - istio-namespace-controller-election
      - istio-node-untaint
      - istio-serviceexport-controller-election
      - istio-status-leader
      - kyverno-health
      - kyvernopre-lock
    namespaces:
      - kube-system
{{- end -}}
