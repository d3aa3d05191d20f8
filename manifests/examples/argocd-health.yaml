# Makes Argo CD show a policy or fence that is not in force as Degraded. It is a patch:
#   kubectl -n argocd patch configmap argocd-cm --patch-file manifests/examples/argocd-health.yaml
data:
  resource.customizations.health.lockwarden.dev_ClusterLockPolicy: &check |
    local status = obj.status or {}
    local ready = nil
    for _, each in ipairs(status.conditions or {}) do
      if each.type == "Ready" then ready = each end
    end
    if ready == nil or status.observedGeneration ~= obj.metadata.generation then
      return { status = "Progressing", message = "no replica of lockwarden has checked this generation" }
    end
    if ready.status == "True" then return { status = "Healthy", message = ready.message } end
    if ready.reason == "Suspended" then return { status = "Suspended", message = ready.message } end
    local message = ready.message
    for _, each in ipairs(status.conditions) do
      if each.type == "Invalid" and each.status == "True" then message = each.message .. "; " .. message end
    end
    return { status = "Degraded", message = message }
  resource.customizations.health.lockwarden.dev_LockPolicy: *check
  resource.customizations.health.lockwarden.dev_LockFence: *check
