#!/usr/bin/env bash
# Tries the README's commands as a newcomer runs them: in a new copy, and without Go.
# It reports to reports/newcomer.json in vitest's format.
set -uo pipefail
cd "$(dirname "$0")/.." || exit
mkdir -p reports
report=$PWD/reports/newcomer.json
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mkdir "$work/copy" "$work/no-go"
tar -cf - --exclude=node_modules --exclude=./{.git,build,dist,reports} . | tar -xf - -C "$work/copy" || exit 1
printf '#!/bin/sh\necho "go is hidden from this check" >&2\nexit 127\n' >"$work/no-go/go"
chmod +x "$work/no-go/go"
export PATH="$work/no-go:$PATH"
# The cache is empty too, if this machine has a source that needs no build.
if command -v micromamba >/dev/null; then
  export LOCKWARDEN_CACHE=$work/cache
  unset KUBEBUILDER_ASSETS
fi
cd "$work/copy" || exit

installs_quietly() {
  npm ci 2>&1 | tee "$work/log" && [ "$(grep -ci warn "$work/log")" -le 20 ]
}
starts_without_scripts() {
  npm ci --silent --ignore-scripts && npm start -- --once
}
installs_the_command() {
  npm install --global --install-links --prefix "$work/global" ./ && survives_an_update
}
links_the_command() {
  npm install --global --prefix "$work/global" ./ && survives_an_update
}
survives_an_update() {
  # npm must not need a registry for lockwarden, where that name is somebody else's.
  (cd "$work" && npm update --global --prefix "$work/global" --offline --cache "$work/no-cache") &&
    LOCKWARDEN_CACHE=$work/cache "$work/global/bin/lockwarden" test policies/audit-only
}

passed=0 failed=0
for check in installs_quietly starts_without_scripts installs_the_command links_the_command; do
  if $check; then passed=$((passed + 1)) result=passed; else failed=$((failed + 1)) result=FAILED; fi
  echo "npm $(npm --version) on Node $(node --version): $check: $result"
done
echo "{\"numPassedTests\": $passed, \"numFailedTests\": $failed, \"numPendingTests\": 0}" >"$report"
[ "$failed" = 0 ]
