{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- $namespace := include "lockwarden.namespace" . }}
{{- if (.Values.prometheusRule).enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
{{- range $key, $value := omit (.Values.prometheusRule.labels | default (include "lockwarden.prometheus" (list . .Values.prometheusRule.labels) | fromYaml).ruleSelector | default dict) "app.kubernetes.io/name" }}
    {{ $key | quote }}: {{ include "lockwarden.text" $value }}
{{- else }}
    release: kube-prometheus-stack
{{- end }}
  name: lockwarden
  namespace: {{ $namespace | quote }}
spec:
  groups:
    - name: lockwarden
      rules:
        - alert: LockwardenNotCalled
          annotations:
            description: "{{ "{{" }} $labels.instance }} has had no proof for two minutes that the API server calls lockwarden. Elections go on, unless a policy fails closed. Look for `canary not proven` in its log, whose `remedy` says what to do."
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardennotcalled
            summary: The API server does not call lockwarden, so at most the stand-in protects locks.
          expr: lockwarden_canary_proven == 0
          for: 2m
          labels:
            severity: critical
        - alert: LockwardenFailing
          annotations:
            description: The task {{ "{{" }} $labels.task }} fails at a replica. `lockwarden status` shows the API server's reason, which is usually a missing permission, a quota or an admission rule. Elections go on.
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenfailing
            summary: A task of lockwarden fails, so locks may have less protection.
          expr: max by (cluster, namespace, task) (lockwarden_failing) > 0
          for: 1m
          labels:
            severity: warning
        - alert: LockwardenBypassed
          annotations:
            description: An API server stored the write without an answer from lockwarden, so thefts may pass. `lockwarden status` names the lock. Check that every API server reaches lockwarden's pods.
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenbypassed
            summary: A live lease was ended by a write that lockwarden had not allowed.
          expr: |-
            sum by (cluster, namespace) (
              (lockwarden_bypasses_total > 0 and ignoring (kind) time() - process_start_time_seconds < 600)
              or increase(lockwarden_bypasses_total[10m])
            ) > 0
          labels:
            severity: warning
        - alert: LockwardenLockStolen
          annotations:
            description: "Two processes may have led at once. The log names the lock and the writer: `kubectl logs -n {{ "{{" }} or $labels.namespace \"NAMESPACE\" }} -l app.kubernetes.io/name=lockwarden --tail=-1 | grep 'lock stolen'`."
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenlockstolen
            summary: A live lock was stolen, because its policy does not reject thefts.
          expr: |-
            sum by (cluster, namespace) (
              (lockwarden_thefts_total > 0 and ignoring (kind) time() - process_start_time_seconds < 600)
              or increase(lockwarden_thefts_total[10m])
            ) > 0
          labels:
            severity: warning
        - alert: LockwardenEnforcementDropped
          annotations:
            description: 'Old manifests, a rollback or a policy may have made it audit-only. `lockwarden status` says how to enforce again. If the change is meant, end this alert: `kubectl delete configmap lockwarden-enforced -n {{ "{{" }} or $labels.namespace "NAMESPACE" }}`.'
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenenforcementdropped
            summary: This cluster has enforced, but lockwarden now lets thefts pass.
          expr: max by (cluster, namespace) (lockwarden_enforcement_dropped) > 0
          for: 1m
          labels:
            severity: warning
        - alert: LockwardenServerNotCalling
          annotations:
            description: Thefts in two steps pass through that server. The stand-in is awake, and rejects early takeovers of Leases. `lockwarden status` names the server and the cause.
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenservernotcalling
            summary: An API server does not call lockwarden, although another does.
          expr: max by (cluster, namespace) (lockwarden_api_servers{state="uncalled"}) > 0
          for: 2m
          labels:
            severity: critical
        - alert: LockwardenClocksDiffer
          annotations:
            description: They differ by at least {{ "{{" }} $value | humanizeDuration }}. Repair the time synchronisation of the control plane's nodes.
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenclocksdiffer
            summary: The clocks of the API servers differ, so thefts and fenced writes may pass.
          expr: max by (cluster, namespace) (lockwarden_api_server_clock_skew_seconds) > 0
          for: 2m
          labels:
            severity: warning
        - alert: LockwardenFrozenView
          annotations:
            description: Thefts are still rejected while lockwarden runs. Set fences to Warn, and run `lockwarden status` for the repair.
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenfrozenview
            summary: An API server's view of Leases is frozen, so the stand-in and fences do not work there.
          expr: max by (cluster, namespace) (lockwarden_api_server_frozen_view) > 0
          for: 2m
          labels:
            severity: warning
        - alert: LockwardenUnconfined
          annotations:
            description: Locks are still protected, but a stolen token could block the cluster or read Secrets. Run `lockwarden status` for the cause.
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenunconfined
            summary: The limits or the confinement of lockwarden's account do not apply.
          expr: max by (cluster, namespace) (lockwarden_account_unconfined) > 0
          for: 10m
          labels:
            severity: warning
        - alert: LockwardenLockedOut
          annotations:
            description: The programs of {{ "{{" }} $value }} locks do no work. `lockwarden status` names the lock, the rule and the next step.
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenlockedout
            summary: A lock has no leader, because lockwarden rejects its candidates.
          expr: max by (cluster, namespace) (lockwarden_locked_out_locks) > 0
          for: 45s
          labels:
            severity: critical
        - alert: LockwardenSuspended
          annotations:
            description: "{{ "{{" }} $labels.user }} has suspended it until {{ "{{" }} $labels.until }}: {{ "{{" }} $labels.reason }}. Run `lockwarden resume` when that reason no longer holds."
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardensuspended
            summary: lockwarden is suspended, so no takeover is rejected.
          expr: max by (cluster, namespace, user, reason, until) (lockwarden_suspension_info) == 1
          labels:
            severity: warning
        - alert: LockwardenNamespaceSuspended
          annotations:
            description: "{{ "{{" }} $labels.user }} has suspended {{ "{{" }} $labels.suspended_namespace }} until {{ "{{" }} $labels.until }}: {{ "{{" }} $labels.reason }}. Run `lockwarden resume -n {{ "{{" }} $labels.suspended_namespace }}` when that reason no longer holds."
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardennamespacesuspended
            summary: A namespace is suspended, so no takeover is rejected there.
          expr: max by (cluster, namespace, suspended_namespace, user, reason, until) (lockwarden_namespace_suspension_info) == 1
          labels:
            severity: warning
        - alert: LockwardenAbsent
          annotations:
            description: At most the stand-in protects locks, and where a policy fails closed nobody takes a lock. `lockwarden status` names the cause and the next step. If the replicas are ready, check that Prometheus can reach their port 8080.
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenabsent
            summary: No replica of lockwarden is ready, or none is scraped.
          expr: group by (cluster) (last_over_time(lockwarden_ready[1d])) unless group by (cluster) (lockwarden_ready == 1) or absent(last_over_time(lockwarden_ready[1d]))
          for: 5m
          labels:
            namespace: {{ $namespace | quote }}
            severity: critical
        - alert: LockwardenReplicaNotReady
          annotations:
            description: "{{ "{{" }} $labels.instance }} has not been ready for ten minutes; the others answer. `/readyz?verbose` on its port 8080 names the condition and why. It can wait for the morning as long as another replica is ready."
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenreplicanotready
            summary: A replica of lockwarden is not ready.
          expr: lockwarden_ready == 0
          for: 10m
          labels:
            severity: warning
        - alert: LockwardenReplicaMissing
          annotations:
            description: "{{ "{{" }} $value }} replicas are scraped, and most of the last hour there were more. If nobody has made the Deployment smaller, see why its pods do not run. It can wait for the morning as long as two are left."
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenreplicamissing
            summary: There are fewer replicas of lockwarden than there were.
          expr: |-
            count by (cluster, namespace) (lockwarden_ready)
              < quantile_over_time(0.5, count by (cluster, namespace) (lockwarden_ready)[1h:1m])
          for: 10m
          labels:
            severity: warning
        - alert: LockwardenCertificateNearEnd
          annotations:
            description: The {{ "{{" }} $labels.certificate }} of {{ "{{" }} $labels.instance }} expires in {{ "{{" }} $value | humanizeDuration }}. `lockwarden certs status` says what blocks the renewal. It can wait for the morning.
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardencertificatenearend
            summary: A certificate of lockwarden should have been renewed and was not.
          expr: |-
            lockwarden_certificate_expiration_timestamp_seconds{certificate="leaf"} - time() < 7 * 86400
              or
            lockwarden_certificate_expiration_timestamp_seconds{certificate="authority"} - time() < 30 * 86400
          for: 1h
          labels:
            severity: warning
        - alert: LockwardenCertificateEnds
          annotations:
            description: The {{ "{{" }} $labels.certificate }} of {{ "{{" }} $labels.instance }} expires in {{ "{{" }} $value | humanizeDuration }}; then API servers do not trust it, and at most the stand-in protects locks. `lockwarden certs status` says what blocks the renewal.
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardencertificateends
            summary: A certificate of lockwarden expires within a day.
          expr: lockwarden_certificate_expiration_timestamp_seconds - time() < 86400
          for: 5m
          labels:
            severity: critical
        - alert: LockwardenNoLeader
          annotations:
            description: Reviews are answered, but nobody renews certificates or repairs the webhook configuration. Look for `election` in the logs; the Lease is named `lockwarden`. It can wait for the morning.
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardennoleader
            summary: No replica of lockwarden leads.
          expr: max by (cluster, namespace) (leader_election_master_status{name="lockwarden"}) == 0
          for: 5m
          labels:
            severity: warning
        - alert: LockwardenTwoLeaders
          annotations:
            description: "{{ "{{" }} $value }} replicas lead at once. Their writes are fenced, so nothing is corrupted; but either two installations share one Prometheus without a `cluster` label, or this is a defect. Report it with the logs of the pods."
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardentwoleaders
            summary: More than one replica of lockwarden says that it leads.
          expr: sum by (cluster, namespace) (leader_election_master_status{name="lockwarden"}) > 1
          for: 2m
          labels:
            severity: critical
        - alert: LockwardenRejectionsSpike
          annotations:
            description: "{{ "{{" }} $value | humanize }} writes to locks of kind {{ "{{" }} $labels.kind }} were rejected within ten minutes for {{ "{{" }} $labels.reason }}. Look for `lock write rejected` in the logs: who, which lock, why. Usually a client keeps retrying a theft, so do not relax a policy to end this alert. It can wait for the morning as long as the lock's holder works."
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenrejectionsspike
            summary: lockwarden rejects writes to locks again and again.
          expr: |-
            sum by (cluster, namespace, kind, reason) (
              increase(lockwarden_admission_decisions_total{outcome="Deny", reason!="DuplicateIdentity"}[10m])
            ) > 20
            unless on (cluster, namespace, reason)
            sum by (cluster, namespace, reason) (increase(lockwarden_rejections_total[10m])) <= 20
          labels:
            severity: warning
        - alert: LockwardenSharedIdentity
          annotations:
            description: "{{ "{{" }} $value }} locks seem to be renewed by several processes that use the same identity, so all of them work as leaders. `lockwarden locks -A` names the locks, and prints a policy that leaves one leader. The cure is a unique identity for each process."
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardensharedidentity
            summary: Several processes seem to lead under one identity.
          expr: max by (cluster, namespace) (lockwarden_shared_identity_locks) > 0
          labels:
            severity: warning
        - alert: LockwardenLockFlapping
          annotations:
            description: "{{ "{{" }} $value }} locks of kind {{ "{{" }} $labels.kind }} were lost four times or more within ten minutes: their programs lead in turns and get little done. Look at the candidates: crash loops, API servers that are slow to answer, leases that are too short."
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenlockflapping
            summary: The holders of a lock keep losing it.
          expr: max by (cluster, namespace, kind) (lockwarden_flapping_locks) > 0
          for: 5m
          labels:
            severity: warning
        - alert: LockwardenNearMisses
          annotations:
            description: At least three times within an hour, a leader did not renew for more than half of its lease. A slightly longer pause will cost it the lock. `lockwarden locks -A` names the locks.
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardennearmisses
            summary: Leaders have nearly lost their locks.
          expr: max by (cluster, namespace) (sum without (kind) (increase(lockwarden_near_misses_total[1h]))) > 2.5
          for: 1m
          labels:
            severity: warning
        - alert: LockwardenLockWithoutLeader
          annotations:
            description: "{{ "{{" }} $value }} locks have had no leader for five minutes, so their programs do no work. `lockwarden diagnose -A` says which locks, why, and what to change."
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenlockwithoutleader
            summary: A lock has lost its leader, and nobody takes it.
          expr: max by (cluster, namespace) (lockwarden_leaderless_locks) > 0
          for: 5m
          labels:
            severity: warning
        - alert: LockwardenWatchLag
          annotations:
            description: "{{ "{{" }} $labels.instance }} sees one in ten writes to locks of kind {{ "{{" }} $labels.kind }} more than {{ "{{" }} $value | humanize }} s late. Fewer early takeovers are rejected; nothing else suffers. Look at the load of API servers and of the pod."
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenwatchlag
            summary: lockwarden sees writes to locks late.
          expr: |-
            histogram_quantile(0.9,
              sum by (cluster, namespace, instance, kind, le) (rate(lockwarden_watch_lag_seconds_bucket[5m]))
            ) > 2.5
          for: 5m
          labels:
            severity: warning
        - alert: LockwardenWatchSilent
          annotations:
            description: The watch of {{ "{{" }} $labels.instance }} on {{ "{{" }} $labels.kind }} is disconnected, silent or behind. Locks of that kind are checked only with the times in their managedFields, and changes to policies of that kind have no effect. Look for `watch on locks interrupted` or `watch on policies interrupted` in its log; a permission may be missing. Grant it before you delete a pod, because a new replica may not become ready without it.
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenwatchsilent
            summary: lockwarden does not see changes to locks or policies.
          expr: lockwarden_watch_connected == 0 or lockwarden_watch_stale == 1
          for: 2m
          labels:
            severity: warning
        - alert: LockwardenUnjudged
          annotations:
            description: "{{ "{{" }} $value | humanize }} reviews of {{ "{{" }} $labels.instance }} were not checked within ten minutes ({{ "{{" }} $labels.cause }}). `late`: give it more CPU. `failed`: a defect; the log says `judgement failed` with its stack. It can wait for the morning."
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenunjudged
            summary: Writes to locks were not checked.
          expr: sum by (cluster, namespace, instance, cause) (increase(lockwarden_admission_unjudged_total[10m])) > 0
          labels:
            severity: warning
        - alert: LockwardenSlow
          annotations:
            description: One in a hundred answers of {{ "{{" }} $labels.instance }} takes more than {{ "{{" }} $value | humanize }} s; after 2 s the write passes unchecked. Look at its CPU (is there a limit?) and its event loop.
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenslow
            summary: lockwarden takes long to answer.
          expr: |-
            histogram_quantile(0.99,

              sum by (cluster, namespace, instance, le) (rate(lockwarden_admission_duration_seconds_bucket[5m]))
            ) > 0.5
          for: 10m
          labels:
            severity: warning
        - alert: LockwardenLogLinesDropped
          annotations:
            description: "{{ "{{" }} $labels.instance }} could not write {{ "{{" }} $value | humanize }} lines within ten minutes, possibly including rejections; the metrics still count them. Look at the node's disk and at what reads its logs."
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardenloglinesdropped
            summary: Lines of lockwarden's log are lost.
          expr: increase(lockwarden_log_lines_dropped_total[10m]) > 0
          labels:
            severity: warning
        - alert: LockwardenEventsDropped
          annotations:
            description: "{{ "{{" }} $labels.instance }} dropped {{ "{{" }} $value | humanize }} Events ({{ "{{" }} $labels.cause }}). The log has them. `notWritten`: look for `events not written`; a permission or a quota may be missing. It can wait for the morning."
            runbook_url: https://repository.invalid/docs/reference/alerts.md#lockwardeneventsdropped
            summary: Events of lockwarden are lost.
          expr: sum by (cluster, namespace, instance, cause) (increase(lockwarden_events_dropped_total[30m])) > 0
          labels:
            severity: info
{{- end }}
