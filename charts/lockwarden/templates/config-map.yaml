{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- $namespace := include "lockwarden.namespace" . }}
{{- if (.Values.dashboard).enabled }}
---
apiVersion: v1
data:
  lockwarden.json: |
    {
      "uid": "lockwarden",
      "title": "lockwarden",
      "description": "Rejected writes to leader-election locks, and the health, latency and resource use of lockwarden.",
      "tags": ["kubernetes", "leader-election"],
      "schemaVersion": 39,
      "editable": true,
      "graphTooltip": 1,
      "refresh": "30s",
      "time": { "from": "now-6h", "to": "now" },
      "templating": {
        "list": [
          { "name": "datasource", "label": "Data source", "type": "datasource", "query": "prometheus" },
          {
            "name": "job",
            "label": "Job",
            "type": "query",
            "datasource": { "type": "prometheus", "uid": "${datasource}" },
            "refresh": 2,
            "multi": true,
            "includeAll": true,
            "query": { "query": "label_values(lockwarden_ready, job)", "refId": "job" },
            "definition": "label_values(lockwarden_ready, job)",
            "current": { "text": "All", "value": "$__all" }
          },
          {
            "name": "instance",
            "label": "Replica",
            "type": "query",
            "datasource": { "type": "prometheus", "uid": "${datasource}" },
            "refresh": 2,
            "multi": true,
            "includeAll": true,
            "query": { "query": "label_values(lockwarden_ready{job=~\"$job\"}, instance)", "refId": "instance" },
            "definition": "label_values(lockwarden_ready{job=~\"$job\"}, instance)",
            "current": { "text": "All", "value": "$__all" }
          }
        ]
      },
      "panels": [
        { "id": 1, "type": "row", "title": "Health", "gridPos": { "x": 0, "y": 0, "w": 24, "h": 1 } },
        {
          "id": 2,
          "type": "stat",
          "title": "Protection",
          "description": "Whether lockwarden rejects thefts. `lockwarden status` has the details, and also names locks that a policy or an exemption leaves open.",
          "gridPos": { "x": 0, "y": 1, "w": 8, "h": 4 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "noValue": "Not known",
              "mappings": [
                { "type": "value", "options": { "0": { "text": "Down or not scraped", "color": "red" } } },
                { "type": "value", "options": { "1": { "text": "Suspended", "color": "red" } } },
                { "type": "value", "options": { "2": { "text": "Not called", "color": "red" } } },
                { "type": "value", "options": { "3": { "text": "Clocks differ", "color": "red" } } },
                { "type": "value", "options": { "4": { "text": "Audit only", "color": "red" } } },
                { "type": "value", "options": { "5": { "text": "Partly protected", "color": "orange" } } },
                {
                  "type": "value",
                  "options": { "6": { "text": "Some thefts only get a warning", "color": "text" } }
                },
                { "type": "value", "options": { "7": { "text": "Enforcing", "color": "green" } } },
                { "type": "value", "options": { "8": { "text": "No protected locks", "color": "text" } } }
              ],
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  { "color": "text", "value": null },
                  { "color": "red", "value": 0 },
                  { "color": "red", "value": 1 },
                  { "color": "red", "value": 2 },
                  { "color": "red", "value": 3 },
                  { "color": "red", "value": 4 },
                  { "color": "orange", "value": 5 },
                  { "color": "text", "value": 6 },
                  { "color": "green", "value": 7 },
                  { "color": "text", "value": 8 }
                ]
              }
            },
            "overrides": []
          },
          "options": { "graphMode": "none", "textMode": "value" },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "(vector(0) and on () (absent(lockwarden_ready{job=~\"$job\"} == 1))) or (vector(1) and on () (lockwarden_suspended{job=~\"$job\"} == 1)) or (vector(2) and on () (max(lockwarden_canary_proven{job=~\"$job\"}) == 0 or (max_over_time(lockwarden_canary_proven{job=~\"$job\"}[1m]) == 0 and lockwarden_canary_proven{job=~\"$job\"} offset 1m and lockwarden_ready{job=~\"$job\"} == 1) or lockwarden_api_servers{state=\"uncalled\", job=~\"$job\"} > 0 or max(lockwarden_locks_by_protection{state=~\"StandInOnly|FailingClosed\", job=~\"$job\"}) > 0)) or (vector(3) and on () (lockwarden_api_server_clock_skew_seconds{job=~\"$job\"} > 0)) or (vector(4) and on () (max(lockwarden_locks_by_protection{state=~\"AuditOnly\", job=~\"$job\"}) > 0 unless max(lockwarden_locks_by_protection{state=~\"Enforcing|Partial\", job=~\"$job\"}) > 0)) or (vector(5) and on () (max(lockwarden_locks_by_protection{state=~\"Partial|AuditOnly\", job=~\"$job\"}) > 0 or sum(round(increase(lockwarden_bypasses_total{job=~\"$job\"}[600s]) > 0 or (max_over_time(lockwarden_bypasses_total{job=~\"$job\"}[600s]) and ignoring (kind) time() - min_over_time(process_start_time_seconds{job=~\"$job\"}[600s]) < 600) or increase(lockwarden_bypasses_total{job=~\"$job\"}[600s]))) > 0)) or (vector(6) and on () (max(lockwarden_locks_by_protection{state=~\"WarningOnly\", job=~\"$job\"}) > 0)) or (vector(7) and on () (max(lockwarden_locks_by_protection{state=~\"Enforcing\", job=~\"$job\"}) > 0)) or (vector(8) and on () (lockwarden_locks_by_protection{job=~\"$job\"}))",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 3,
          "type": "stat",
          "title": "Stolen in 24 hours",
          "description": "Thefts that passed because lockwarden was suspended, or only audited or warned.",
          "gridPos": { "x": 8, "y": 1, "w": 4, "h": 4 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "noValue": "Not known",
              "mappings": [],
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  { "color": "text", "value": null },
                  { "color": "red", "value": 1 }
                ]
              }
            },
            "overrides": []
          },
          "options": { "graphMode": "none", "textMode": "value" },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum(round(increase(lockwarden_thefts_total{job=~\"$job\"}[86400s]) > 0 or (max_over_time(lockwarden_thefts_total{job=~\"$job\"}[86400s]) and ignoring (kind) time() - min_over_time(process_start_time_seconds{job=~\"$job\"}[86400s]) < 86400) or increase(lockwarden_thefts_total{job=~\"$job\"}[86400s]))) > 0 or (sum(round(increase(lockwarden_thefts_total{job=~\"$job\"}[86400s]) > 0 or (max_over_time(lockwarden_thefts_total{job=~\"$job\"}[86400s]) and ignoring (kind) time() - min_over_time(process_start_time_seconds{job=~\"$job\"}[86400s]) < 86400) or increase(lockwarden_thefts_total{job=~\"$job\"}[86400s]))) and on () lockwarden_ready{job=~\"$job\"} == 1)",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 4,
          "type": "stat",
          "title": "Bypassed in 24 hours",
          "description": "Writes that ended a live lease without an answer from lockwarden.",
          "gridPos": { "x": 12, "y": 1, "w": 4, "h": 4 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "noValue": "Not known",
              "mappings": [],
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  { "color": "text", "value": null },
                  { "color": "red", "value": 1 }
                ]
              }
            },
            "overrides": []
          },
          "options": { "graphMode": "none", "textMode": "value" },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum(round(increase(lockwarden_bypasses_total{job=~\"$job\"}[86400s]) > 0 or (max_over_time(lockwarden_bypasses_total{job=~\"$job\"}[86400s]) and ignoring (kind) time() - min_over_time(process_start_time_seconds{job=~\"$job\"}[86400s]) < 86400) or increase(lockwarden_bypasses_total{job=~\"$job\"}[86400s]))) > 0 or (sum(round(increase(lockwarden_bypasses_total{job=~\"$job\"}[86400s]) > 0 or (max_over_time(lockwarden_bypasses_total{job=~\"$job\"}[86400s]) and ignoring (kind) time() - min_over_time(process_start_time_seconds{job=~\"$job\"}[86400s]) < 86400) or increase(lockwarden_bypasses_total{job=~\"$job\"}[86400s]))) and on () lockwarden_ready{job=~\"$job\"} == 1)",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 5,
          "type": "stat",
          "title": "Rejected in 24 hours",
          "description": "Writes to locks that were rejected.",
          "gridPos": { "x": 16, "y": 1, "w": 4, "h": 4 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "noValue": "Not known",
              "mappings": [],
              "thresholds": { "mode": "absolute", "steps": [{ "color": "text", "value": null }] }
            },
            "overrides": []
          },
          "options": { "graphMode": "none", "textMode": "value" },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "round(sum(increase(lockwarden_admission_decisions_total{outcome=\"Deny\", job=~\"$job\"}[24h]))) > 0 or (round(sum(increase(lockwarden_admission_decisions_total{outcome=\"Deny\", job=~\"$job\"}[24h]))) and on () lockwarden_ready{job=~\"$job\"} == 1)",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 6,
          "type": "stat",
          "title": "Flapping locks",
          "description": "Locks that their holders lost four times or more within ten minutes.",
          "gridPos": { "x": 20, "y": 1, "w": 4, "h": 4 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "noValue": "Not known",
              "mappings": [],
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  { "color": "text", "value": null },
                  { "color": "red", "value": 1 }
                ]
              }
            },
            "overrides": []
          },
          "options": { "graphMode": "none", "textMode": "value" },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum(max by (kind) (lockwarden_flapping_locks{job=~\"$job\"})) > 0 or (sum(max by (kind) (lockwarden_flapping_locks{job=~\"$job\"})) and on () lockwarden_ready{job=~\"$job\"} == 1)",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 7,
          "type": "stat",
          "title": "Locks by protection",
          "description": "`Nothing` includes the locks that are excluded on purpose, such as those in kube-system.",
          "gridPos": { "x": 0, "y": 5, "w": 8, "h": 4 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "noValue": "Not known",
              "mappings": [],
              "thresholds": { "mode": "absolute", "steps": [{ "color": "text", "value": null }] }
            },
            "overrides": []
          },
          "options": { "graphMode": "none", "textMode": "value_and_name" },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "max by (state) (lockwarden_locks_by_protection{job=~\"$job\"}) > 0",
              "legendFormat": "{{ "{{" }}state}}",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 8,
          "type": "stat",
          "title": "Ready replicas",
          "description": "Replicas that are scraped, and accept admission requests.",
          "gridPos": { "x": 8, "y": 5, "w": 4, "h": 4 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "noValue": "Not known",
              "mappings": [],
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  { "color": "text", "value": null },
                  { "color": "red", "value": 0 },
                  { "color": "green", "value": 1 }
                ]
              }
            },
            "overrides": []
          },
          "options": { "graphMode": "none", "textMode": "value" },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum(lockwarden_ready{job=~\"$job\"}) or vector(0)",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 9,
          "type": "stat",
          "title": "Called by the API server",
          "description": "Whether the canary test succeeds. If not, locks may change hands unchecked.",
          "gridPos": { "x": 12, "y": 5, "w": 4, "h": 4 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "noValue": "Not known",
              "mappings": [
                { "type": "value", "options": { "0": { "text": "No", "color": "red" } } },
                { "type": "value", "options": { "1": { "text": "Yes", "color": "green" } } }
              ],
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  { "color": "text", "value": null },
                  { "color": "red", "value": 0 },
                  { "color": "green", "value": 1 }
                ]
              }
            },
            "overrides": []
          },
          "options": { "graphMode": "none", "textMode": "value" },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "(vector(0) and on () (max(lockwarden_canary_proven{job=~\"$job\"}) == 0 or (max_over_time(lockwarden_canary_proven{job=~\"$job\"}[1m]) == 0 and lockwarden_canary_proven{job=~\"$job\"} offset 1m and lockwarden_ready{job=~\"$job\"} == 1) or lockwarden_api_servers{state=\"uncalled\", job=~\"$job\"} > 0)) or (vector(1) and on () (lockwarden_canary_proven{job=~\"$job\"} == 1))",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 10,
          "type": "stat",
          "title": "Leaders",
          "description": "Exactly one replica should lead. This is the median of three minutes, because a scrape during a handover may show none or two.",
          "gridPos": { "x": 16, "y": 5, "w": 4, "h": 4 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "noValue": "Not known",
              "mappings": [],
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  { "color": "text", "value": null },
                  { "color": "orange", "value": 0 },
                  { "color": "green", "value": 1 },
                  { "color": "red", "value": 2 }
                ]
              }
            },
            "overrides": []
          },
          "options": { "graphMode": "none", "textMode": "value" },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "round(quantile_over_time(0.5, sum(leader_election_master_status{name=\"lockwarden\", job=~\"$job\"})[3m:10s])) and sum(leader_election_master_status{name=\"lockwarden\", job=~\"$job\"})",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 11,
          "type": "stat",
          "title": "Certificate expires in",
          "description": "The serving certificate is renewed when a third of its lifetime is left.",
          "gridPos": { "x": 20, "y": 5, "w": 4, "h": 4 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "dtdurations",
              "min": 0,
              "noValue": "Not known",
              "mappings": [{ "type": "value", "options": { "0": { "text": "Expired", "color": "red" } } }],
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  { "color": "text", "value": null },
                  { "color": "red", "value": 0 },
                  { "color": "green", "value": 604800 }
                ]
              }
            },
            "overrides": []
          },
          "options": { "graphMode": "none", "textMode": "value" },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "clamp_min(min(lockwarden_certificate_expiration_timestamp_seconds{certificate=\"leaf\", job=~\"$job\"}) - time(), 0)",
              "legendFormat": "",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 12,
          "type": "row",
          "title": "Admission decisions",
          "gridPos": { "x": 0, "y": 9, "w": 24, "h": 1 }
        },
        {
          "id": 13,
          "type": "timeseries",
          "title": "Rejections by reason",
          "description": "Each reason is a clause of docs/reference/rules.md.",
          "gridPos": { "x": 0, "y": 10, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "cps", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (reason) (rate(lockwarden_rejections_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])) > 0",
              "legendFormat": "{{ "{{" }}reason}}"
            }
          ]
        },
        {
          "id": 14,
          "type": "timeseries",
          "title": "Warnings and audited writes",
          "description": "Writes that a stricter policy would reject, with dry runs such as those of a team’s `lockwarden status`.",
          "gridPos": { "x": 8, "y": 10, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "cps", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (reason, enforcement) (rate(lockwarden_admission_decisions_total{enforcement=~\"Warn|Audit\", job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])) > 0",
              "legendFormat": "{{ "{{" }}reason}} ({{ "{{" }}enforcement}})"
            }
          ]
        },
        {
          "id": 15,
          "type": "timeseries",
          "title": "Decisions",
          "description": "All decisions, by kind of lock and outcome.",
          "gridPos": { "x": 16, "y": 10, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "cps", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (kind, outcome) (rate(lockwarden_admission_decisions_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])) > 0",
              "legendFormat": "{{ "{{" }}kind}} {{ "{{" }}outcome}}"
            }
          ]
        },
        {
          "id": 16,
          "type": "timeseries",
          "title": "Evidence",
          "description": "The evidence behind decisions. A high rate of `recorded` or `doubt` means that renewal times are uncertain.",
          "gridPos": { "x": 0, "y": 18, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "cps", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (source, verdict) (rate(lockwarden_admission_evidence_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])) > 0",
              "legendFormat": "{{ "{{" }}source}}: {{ "{{" }}verdict}}"
            }
          ]
        },
        {
          "id": 17,
          "type": "timeseries",
          "title": "Allowed takeovers",
          "description": "Changes from one holder to another.",
          "gridPos": { "x": 8, "y": 18, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "cps", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (kind, source) (rate(lockwarden_takeovers_allowed_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])) > 0",
              "legendFormat": "{{ "{{" }}kind}} ({{ "{{" }}source}})"
            }
          ]
        },
        {
          "id": 18,
          "type": "timeseries",
          "title": "Unchecked and malformed requests",
          "description": "Reviews whose evaluation failed or took too long, early takeovers that a replica was too busy to look into, and requests that were not valid reviews.",
          "gridPos": { "x": 16, "y": 18, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "cps", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (cause) (rate(lockwarden_admission_unjudged_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval]))",
              "legendFormat": "unchecked: {{ "{{" }}cause}}"
            },
            {
              "refId": "B",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (instance) (rate(lockwarden_admission_hurried_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval]))",
              "legendFormat": "rejected without a lookup: {{ "{{" }}instance}}"
            },
            {
              "refId": "C",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (cause) (rate(lockwarden_admission_malformed_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])) > 0",
              "legendFormat": "malformed: {{ "{{" }}cause}}"
            }
          ]
        },
        { "id": 19, "type": "row", "title": "Latency", "gridPos": { "x": 0, "y": 26, "w": 24, "h": 1 } },
        {
          "id": 20,
          "type": "timeseries",
          "title": "Decisions",
          "description": "Time to decide, without HTTP handling.",
          "gridPos": { "x": 0, "y": 27, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "s", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "histogram_quantile(0.5, sum by (le) (rate(lockwarden_decision_duration_seconds_bucket{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])))",
              "legendFormat": "p50"
            },
            {
              "refId": "B",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "histogram_quantile(0.99, sum by (le) (rate(lockwarden_decision_duration_seconds_bucket{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])))",
              "legendFormat": "p99"
            }
          ]
        },
        {
          "id": 21,
          "type": "timeseries",
          "title": "Requests",
          "description": "Time from the request headers to the response.",
          "gridPos": { "x": 8, "y": 27, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "s", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "histogram_quantile(0.5, sum by (le) (rate(lockwarden_admission_duration_seconds_bucket{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])))",
              "legendFormat": "p50"
            },
            {
              "refId": "B",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "histogram_quantile(0.99, sum by (le) (rate(lockwarden_admission_duration_seconds_bucket{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])))",
              "legendFormat": "p99"
            }
          ]
        },
        {
          "id": 22,
          "type": "timeseries",
          "title": "In flight",
          "description": "Requests that are being read or checked.",
          "gridPos": { "x": 16, "y": 27, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "short", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (instance) (lockwarden_admission_requests_in_flight{job=~\"$job\", instance=~\"$instance\"})",
              "legendFormat": "{{ "{{" }}instance}}"
            }
          ]
        },
        {
          "id": 23,
          "type": "row",
          "title": "Locks and watches",
          "gridPos": { "x": 0, "y": 35, "w": 24, "h": 1 }
        },
        {
          "id": 24,
          "type": "timeseries",
          "title": "Locks",
          "description": "Tracked locks, held locks, distinct holders, and what a theft would meet.",
          "gridPos": { "x": 0, "y": 36, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "short", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "max by (kind) (lockwarden_tracked_locks{job=~\"$job\", instance=~\"$instance\"})",
              "legendFormat": "{{ "{{" }}kind}}: seen"
            },
            {
              "refId": "B",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "max by (kind) (lockwarden_held_locks{job=~\"$job\", instance=~\"$instance\"})",
              "legendFormat": "{{ "{{" }}kind}}: held"
            },
            {
              "refId": "C",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "max by (kind) (lockwarden_lock_holders{job=~\"$job\", instance=~\"$instance\"})",
              "legendFormat": "{{ "{{" }}kind}}: holders"
            },
            {
              "refId": "D",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "max by (state) (lockwarden_locks_by_protection{job=~\"$job\", instance=~\"$instance\"}) > 0",
              "legendFormat": "protection: {{ "{{" }}state}}"
            },
            {
              "refId": "E",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum(increase(lockwarden_bypasses_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])) > 0",
              "legendFormat": "bypasses"
            },
            {
              "refId": "F",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum(increase(lockwarden_thefts_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])) > 0",
              "legendFormat": "thefts"
            }
          ]
        },
        {
          "id": 25,
          "type": "timeseries",
          "title": "Watch lag",
          "description": "Lower bound of the delay between a write and its watch event.",
          "gridPos": { "x": 8, "y": 36, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "s", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "histogram_quantile(0.5, sum by (le, kind) (rate(lockwarden_watch_lag_seconds_bucket{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])))",
              "legendFormat": "p50 {{ "{{" }}kind}}"
            },
            {
              "refId": "B",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "histogram_quantile(0.99, sum by (le, kind) (rate(lockwarden_watch_lag_seconds_bucket{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])))",
              "legendFormat": "p99 {{ "{{" }}kind}}"
            }
          ]
        },
        {
          "id": 26,
          "type": "timeseries",
          "title": "Watches",
          "description": "Time since the last watch event or bookmark, which grows for a kind that nobody writes, and watch restarts.",
          "gridPos": { "x": 16, "y": 36, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "s", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "max by (kind) (lockwarden_watch_last_event_age_seconds{job=~\"$job\", instance=~\"$instance\"})",
              "legendFormat": "{{ "{{" }}kind}}: silent for"
            },
            {
              "refId": "B",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (kind) (increase(lockwarden_watch_restarts_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}kind}}: restarts"
            }
          ]
        },
        {
          "id": 27,
          "type": "timeseries",
          "title": "Flapping locks",
          "description": "By kind.",
          "gridPos": { "x": 0, "y": 44, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "short", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "max by (kind) (lockwarden_flapping_locks{job=~\"$job\", instance=~\"$instance\"})",
              "legendFormat": "{{ "{{" }}kind}}"
            }
          ]
        },
        {
          "id": 28,
          "type": "timeseries",
          "title": "Near misses",
          "description": "A leader kept its lock after a gap of more than half its lease. `lockwarden locks -A` names the locks.",
          "gridPos": { "x": 8, "y": 44, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "short", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "max by (kind) (increase(lockwarden_near_misses_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}kind}}"
            }
          ]
        },
        {
          "id": 29,
          "type": "timeseries",
          "title": "Lost leaders",
          "description": "Incidents by cause, and locks that have no leader now, or seem to have several. `lockwarden diagnose -A` has the details.",
          "gridPos": { "x": 16, "y": 44, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "short", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "max by (cause) (increase(lockwarden_incidents_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])) > 0",
              "legendFormat": "{{ "{{" }}cause}}"
            },
            {
              "refId": "B",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "max(lockwarden_leaderless_locks{job=~\"$job\", instance=~\"$instance\"})",
              "legendFormat": "locks without a leader"
            },
            {
              "refId": "C",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "max(lockwarden_shared_identity_locks{job=~\"$job\", instance=~\"$instance\"})",
              "legendFormat": "locks with several leaders"
            }
          ]
        },
        {
          "id": 30,
          "type": "timeseries",
          "title": "Shared facts",
          "description": "Time until other replicas know who wrote a lock, and facts that were dropped.",
          "gridPos": { "x": 0, "y": 52, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "s", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "histogram_quantile(0.5, sum by (le) (rate(lockwarden_shared_facts_window_seconds_bucket{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])))",
              "legendFormat": "p50"
            },
            {
              "refId": "B",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "histogram_quantile(0.99, sum by (le) (rate(lockwarden_shared_facts_window_seconds_bucket{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])))",
              "legendFormat": "p99"
            },
            {
              "refId": "C",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (cause) (increase(lockwarden_shared_facts_dropped_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])) > 0",
              "legendFormat": "dropped: {{ "{{" }}cause}}"
            }
          ]
        },
        {
          "id": 31,
          "type": "timeseries",
          "title": "API server clock uncertainty",
          "description": "Width of the interval that contains the API server’s current time.",
          "gridPos": { "x": 8, "y": 52, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "s", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "max by (instance) (lockwarden_server_clock_width_seconds{job=~\"$job\", instance=~\"$instance\"})",
              "legendFormat": "{{ "{{" }}instance}}"
            }
          ]
        },
        { "id": 32, "type": "row", "title": "Process", "gridPos": { "x": 0, "y": 60, "w": 24, "h": 1 } },
        {
          "id": 33,
          "type": "timeseries",
          "title": "CPU",
          "description": "Cores used.",
          "gridPos": { "x": 0, "y": 61, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "short", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (instance) (rate(process_cpu_seconds_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}instance}}"
            }
          ]
        },
        {
          "id": 34,
          "type": "timeseries",
          "title": "Memory",
          "description": "Resident memory and used heap.",
          "gridPos": { "x": 8, "y": 61, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "bytes", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (instance) (process_resident_memory_bytes{job=~\"$job\", instance=~\"$instance\"})",
              "legendFormat": "{{ "{{" }}instance}}"
            },
            {
              "refId": "B",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (instance) (nodejs_heap_size_used_bytes{job=~\"$job\", instance=~\"$instance\"})",
              "legendFormat": "{{ "{{" }}instance}}: heap"
            }
          ]
        },
        {
          "id": 35,
          "type": "timeseries",
          "title": "Event loop",
          "description": "Event loop lag, 99th percentile.",
          "gridPos": { "x": 16, "y": 61, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "s", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "max by (instance) (nodejs_eventloop_lag_p99_seconds{job=~\"$job\", instance=~\"$instance\"})",
              "legendFormat": "{{ "{{" }}instance}}"
            }
          ]
        },
        {
          "id": 36,
          "type": "timeseries",
          "title": "Dropped output",
          "description": "Log lines, Events and records that were not written, and errors of features.",
          "gridPos": { "x": 0, "y": 69, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "short", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (instance) (increase(lockwarden_log_lines_dropped_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}instance}}: log lines"
            },
            {
              "refId": "B",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (feature) (increase(lockwarden_feature_errors_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval]))",
              "legendFormat": "errors of {{ "{{" }}feature}}"
            },
            {
              "refId": "C",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (instance, cause) (increase(lockwarden_events_dropped_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}instance}}: Events ({{ "{{" }}cause}})"
            },
            {
              "refId": "D",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (instance, record) (increase(lockwarden_reviews_dropped_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}instance}}: records ({{ "{{" }}record}})"
            }
          ]
        },
        {
          "id": 37,
          "type": "timeseries",
          "title": "Connections",
          "description": "Failed TLS handshakes and refused connections.",
          "gridPos": { "x": 8, "y": 69, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "cps", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (instance) (rate(lockwarden_tls_handshake_failures_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}instance}}: handshakes"
            },
            {
              "refId": "B",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (instance) (rate(lockwarden_connections_refused_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}instance}}: refused"
            }
          ]
        },
        {
          "id": 38,
          "type": "timeseries",
          "title": "Certificates",
          "description": "Rotation steps and failures.",
          "gridPos": { "x": 16, "y": 69, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": { "defaults": { "unit": "short", "min": 0 }, "overrides": [] },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (step) (increase(lockwarden_certificate_steps_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])) > 0",
              "legendFormat": "{{ "{{" }}step}}"
            },
            {
              "refId": "B",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum(increase(lockwarden_certificate_failures_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval]))",
              "legendFormat": "failures"
            }
          ]
        }
      ]
    }
kind: ConfigMap
metadata:
  annotations:
    kustomize.toolkit.fluxcd.io/substitute: disabled
{{- with .Values.dashboard.labels }}
  labels: {{- toYaml . | nindent 4 }}
{{- else }}
  labels:
    grafana_dashboard: "1"
{{- end }}
  name: lockwarden-dashboard
  namespace: {{ $namespace | quote }}
{{- end }}
