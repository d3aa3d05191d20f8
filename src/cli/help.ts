/** The examples and notes at the end of each command's help. */

export const program = `
Examples:
  lockwarden start                                   try it on an embedded control plane
  lockwarden serve                                   guard the cluster it runs in
  lockwarden status                                  whether a cluster is protected, and what is wrong
  lockwarden preflight                               check a cluster’s locks before installing it
  lockwarden replay audit.log -f policies/           check the writes in an audit log against policies
  lockwarden locks -A                                every lock: who holds it, and what is wrong with it
  lockwarden ui                                      the same as a live page, with the history of a day
  lockwarden explain lease/my-operator -n team       the settings of a lock, and their origin
  lockwarden release lease/my-operator -n team --reason 'its node is off'
                                                     release a lock by hand
  lockwarden lint policies/                          mistakes in policies, with file and line
  lockwarden test policies/                          test policies with timelines of writes
  lockwarden render policies/                        the admission policies that stand in while lockwarden is down
  lockwarden review --cluster --since 12h            which takeovers were refused, and why
  lockwarden certs status                            certificates, and the state of a rotation
  source <(lockwarden completion bash)               shell completion; also for zsh and fish
  lockwarden serve --kubeconfig F --webhook-url https://10.0.0.7:9443
                                                     guard a cluster from outside`;

export const status = `
Examples:
  lockwarden status
  lockwarden status --wait --timeout 2m              after an installation or an upgrade
  lockwarden status -o json | jq .protected

A cluster is protected while its API server calls lockwarden. lockwarden verifies this every three seconds with a takeover that must be
refused. This command writes nothing. The exit code is 0 if the cluster is protected, even with other problems, 1 if it is not or
if the API server does not answer, 2 for wrong usage.`;

export const preflight = `
Examples:
  lockwarden preflight                            watch the cluster for a minute
  lockwarden preflight --for 1h -n team -o wide   one namespace for an hour; all columns
  lockwarden preflight --audit-log audit.log      past writes, with their users
  lockwarden preflight -o policies                write recommended policies and their tests to lockwarden-policies
  ssh control-plane cat audit.log | lockwarden preflight --audit-log - -o json | jq .conclusion

Nothing is written to the cluster. The exit code is 0 if no observed write would be denied, 3 if one would be,
1 if nothing could be checked (no permission, no API server, an unusable audit log), 2 for wrong usage.`;

export const replay = `
Examples:
  lockwarden replay audit.log                            with the built-in settings
  lockwarden replay audit*.log audit*.log.gz -f policies/ -o wide
  kubectl get lockpolicies,clusterlockpolicies,namespaces -A -o yaml > now.yaml; lockwarden replay audit.log -f now.yaml
  ssh control-plane cat audit.log | lockwarden replay - --fail-on Deny
  lockwarden replay audit.log --records | lockwarden review -o wide

Files may be given in any order. The report counts unusable lines, and says which writes were skipped and why. No cluster is
contacted. The exit code is 0, 3 if --fail-on has found something, 1 if a log cannot be read or has no usable writes,
2 for wrong usage or invalid policies.`;

export const locks = `
Examples:
  lockwarden locks                                      in the context’s namespace
  lockwarden locks -A -o wide --sort-by age             in all namespaces, the oldest renewal first
  lockwarden locks -n team -w                           then print each change
  lockwarden locks -A --fail-on expired,pod-gone        for scripts: exit code 3 if one is found
  lockwarden locks -A -w --fail-on flapping -o json     exit at the first finding; one JSON object per line

Findings:
  expired      its lease has expired, and nobody has taken it
  pod-gone     its holder’s pod does not run any more
  flapping     its holder changes often
  clock-off    its holder’s clock is off
  durations    its durations cannot work, or leave it unprotected
  untimed      it is held without an expiry time
  unreadable   its record cannot be read
  unguarded    lockwarden does not judge it

Nothing is written to the cluster. Ages are by the API server’s clock. Missing permissions are reported on standard error, and
the rest is shown. The exit code is 0, 3 if --fail-on has found something (\`any\`: everything but unguarded), 1 if no
lock can be listed, 2 for wrong usage.`;

export const ui = `
Examples:
  lockwarden ui
  lockwarden ui -n team --port 8080
  lockwarden ui -n team --live --service-account reader
                                                     if you may not read lockwarden’s logs

It uses your permissions, installs nothing and writes nothing. Only this machine can open the page. The exit code is 0 after Ctrl-C,
1 if no locks can be watched, 2 for wrong usage.`;

export const explain = `
Examples:
  lockwarden explain lease/my-operator -n team
  lockwarden explain lease/team/my-operator            as lockwarden prints it
  lockwarden explain cm/legacy-lock -n team -o yaml`;

export const release = `
Examples:
  lockwarden release lease/my-operator -n team --reason 'its node is off'
  lockwarden release lease/my-operator -n team --reason 'it hangs' --force
  lockwarden release cm/legacy-lock -n team --reason 'left over' --dry-run

A holder that renewed within its lease keeps the lock, unless its process is known to have ended, or --force is given: then there may be two leaders
until the old one notices. It works while lockwarden is down, too. The exit code is 0 if nobody holds the lock any more, 3 if it is still held,
1 if it could not be read or written, 2 for wrong usage or a lock that does not exist.`;

export const certs = `
Examples:
  lockwarden certs status
  lockwarden certs rotate --wait`;

export const certsStatus = `
Examples:
  lockwarden certs status
  lockwarden certs status -n lockwarden-system -o json | jq .findings

It reads the Secret, the webhook configuration, the Lease and the status of the replicas, and writes nothing; without access to
Secrets it shows the rest. The exit code is 0 if there are no problems, and 1 otherwise.`;

export const certsRotate = `
Examples:
  lockwarden certs rotate               a new authority; the old one stays trusted for a while
  lockwarden certs rotate leaf --wait   a new serving certificate, showing each step

No admission call fails during a rotation. The exit code is 0 once it is requested (with --wait: confirmed), 1 if it is not confirmed in time.`;

export const lint = `
Examples:
  lockwarden lint policies/
  kubectl get lockpolicies,clusterlockpolicies -A -o yaml | lockwarden lint -

The exit code is 0 without errors (there may be warnings), 1 with errors, 2 if a file cannot be read or none has a policy.`;

export const test = `
Examples:
  lockwarden test policies/
  lockwarden test --run takeover -o junit policies/strict-client-go
  lockwarden test --cluster --kubeconfig F --scale 0.2 policies/

The exit code is 0 if all tests passed, 1 if some failed, 2 for a suite that cannot be read.`;

export const render = `
Examples:
  lockwarden render policies/ > switch.yaml        from files, without a cluster
  lockwarden render --context dev | kubectl diff -f -
                                                   from the policies of a cluster: what the leader writes there
  kubectl get clusterlockpolicies,lockpolicies,namespaces -A -o yaml | lockwarden render -

Two ValidatingAdmissionPolicies and their bindings. The leader keeps them up to date by itself. To apply them yourself,
use \`serve --generate-policies=false\`, and render them again after each policy change. Nothing is written to the cluster.
The exit code is 0, 1 if the cluster cannot be read, 2 for unreadable policies.`;

export const serve = `
Examples:
  lockwarden serve --kubeconfig ~/.kube/config --context dev --port 9443 --webhook-url https://127.0.0.1:9443
  LOCKWARDEN_LOG_LEVEL=debug lockwarden serve

Replicas behind the Service \`lockwarden\` elect a leader, which rotates certificates and maintains the
ValidatingWebhookConfiguration \`lockwarden\`. It remains after they stop. A standalone process (--webhook-url) deletes
it on exit; if that process was killed, run: kubectl delete validatingwebhookconfiguration lockwarden`;

export const start = `
Examples:
  lockwarden start                      run a short demo on an embedded kube-apiserver, and keep it running
  lockwarden start --once               exit after the demo, with 0 only if every step succeeded
  lockwarden start --kubeconfig F --webhook-url https://10.0.0.7:9443
                                        guard that cluster`;
