# Sourced by .ci/run: the steps of the kind suite, which needs a Docker engine or a lab.
if docker info >/dev/null 2>&1 || [ -n "$lab" ]; then
  # Use a separate cluster, so that a developer's cluster is not changed.
  export LOCKWARDEN_KIND_CLUSTER=lockwarden-ci
  kind_up() { npm run kind:up; }
  kind_tests() { npm run test:kind; }
  kind_down() { npm run kind:down; }
else
  kind_up() { echo 'neither a Docker engine nor a lab is available: the kind suite is skipped'; }
  # Skip every test, so that the totals include them.
  kind_tests() { npm run test:kind -- --testNamePattern '^$'; }
  kind_down() { :; }
fi
