# Sourced by .ci/run: runs the kind suite if a Docker engine or a lab is available. `kind_code` is not 0 if the suite fails or
# the cluster does not start.
in_new_cluster() {
  rm -f reports/failed-files.json
  npm run kind:up && npm run test:kind -- "$@"
  kind_code=$?
  npm run kind:down || echo 'kind:down failed; see above'
}

lab=${LOCKWARDEN_KIND_LAB-../shared/kind/kind-lab}
if docker info >/dev/null 2>&1 || { [ -n "$lab" ] && [ -x "$lab" ]; }; then
  # Use a separate cluster, so that a developer's cluster is not changed.
  export LOCKWARDEN_KIND_CLUSTER=lockwarden-ci
  in_new_cluster
  # A wrong release is rare and must not pass at a second attempt, so only these two files get one.
  failed=$(node -p "require('./reports/failed-files.json').join(' ')" 2>/dev/null)
  if [[ $kind_code != 0 && $failed =~ ^(test/kind/(installation|diagnose)\.test\.ts ?)+$ ]]; then
    echo "A second attempt, in a new cluster: $failed"
    mv reports/kind.json reports/kind-first.json
    in_new_cluster $failed
  fi
else
  echo 'neither a Docker engine nor a lab is available: the kind suite is skipped'
  # Skip every test, so that the totals include them.
  npx vitest run --config vitest.kind.config.ts --testNamePattern '^$'
  kind_code=$?
fi
