# Sourced by .ci/run: runs the kind suite if a Docker engine or a lab is available. `kind_code` is not 0 if the suite fails or
# the cluster does not start.
lab=${LOCKWARDEN_KIND_LAB-../shared/kind/kind-lab}
if docker info >/dev/null 2>&1 || { [ -n "$lab" ] && [ -x "$lab" ]; }; then
  # Use a separate cluster, so that a developer's cluster is not changed.
  export LOCKWARDEN_KIND_CLUSTER=lockwarden-ci
  npm run kind:up && npm run test:kind
  kind_code=$?
  npm run kind:down || echo 'kind:down failed; see above'
else
  echo 'neither a Docker engine nor a lab is available: the kind suite is skipped'
  # Skip every test, so that the totals include them.
  npx vitest run --config vitest.kind.config.ts --testNamePattern '^$'
  kind_code=$?
fi
