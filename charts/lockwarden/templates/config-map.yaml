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
          "title": "Ready replicas",
          "description": "Replicas that accept reviews.",
          "gridPos": { "x": 0, "y": 1, "w": 4, "h": 4 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  { "color": "red", "value": null },
                  { "color": "green", "value": 1 }
                ]
              }
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum(lockwarden_ready{job=~\"$job\", instance=~\"$instance\"})",
              "legendFormat": ""
            }
          ]
        },
        {
          "id": 3,
          "type": "stat",
          "title": "Called by the API server",
          "description": "1: the canary test succeeds on every replica. 0: it fails on at least one, so locks may change hands without a review.",
          "gridPos": { "x": 4, "y": 1, "w": 4, "h": 4 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  { "color": "red", "value": null },
                  { "color": "green", "value": 1 }
                ]
              }
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "min(lockwarden_canary_proven{job=~\"$job\", instance=~\"$instance\"})",
              "legendFormat": ""
            }
          ]
        },
        {
          "id": 4,
          "type": "stat",
          "title": "Leaders",
          "description": "Exactly one replica should lead.",
          "gridPos": { "x": 8, "y": 1, "w": 4, "h": 4 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  { "color": "green", "value": null },
                  { "color": "red", "value": 2 }
                ]
              }
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum(leader_election_master_status{name=\"lockwarden\", job=~\"$job\", instance=~\"$instance\"})",
              "legendFormat": ""
            }
          ]
        },
        {
          "id": 5,
          "type": "stat",
          "title": "Certificate expires in",
          "description": "The serving certificate is renewed when a third of its lifetime is left.",
          "gridPos": { "x": 12, "y": 1, "w": 4, "h": 4 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "dtdurations",
              "min": 0,
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  { "color": "red", "value": null },
                  { "color": "green", "value": 604800 }
                ]
              }
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "min(lockwarden_certificate_expiration_timestamp_seconds{certificate=\"leaf\", job=~\"$job\", instance=~\"$instance\"}) - time()",
              "legendFormat": ""
            }
          ]
        },
        {
          "id": 6,
          "type": "stat",
          "title": "Rejected in 24 hours",
          "description": "Writes to locks that were rejected.",
          "gridPos": { "x": 16, "y": 1, "w": 4, "h": 4 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum(increase(lockwarden_admission_decisions_total{outcome=\"Deny\", job=~\"$job\", instance=~\"$instance\"}[24h]))",
              "legendFormat": ""
            }
          ]
        },
        {
          "id": 7,
          "type": "stat",
          "title": "Flapping locks",
          "description": "Locks that their holders lost four times or more within ten minutes.",
          "gridPos": { "x": 20, "y": 1, "w": 4, "h": 4 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  { "color": "green", "value": null },
                  { "color": "red", "value": 1 }
                ]
              }
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum(max by (kind) (lockwarden_flapping_locks{job=~\"$job\", instance=~\"$instance\"}))",
              "legendFormat": ""
            }
          ]
        },
        {
          "id": 8,
          "type": "row",
          "title": "Admission decisions",
          "gridPos": { "x": 0, "y": 5, "w": 24, "h": 1 }
        },
        {
          "id": 9,
          "type": "timeseries",
          "title": "Rejections by reason",
          "description": "Each reason is a clause of docs/semantics.md.",
          "gridPos": { "x": 0, "y": 6, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "cps",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (reason) (rate(lockwarden_admission_decisions_total{outcome=\"Deny\", job=~\"$job\", instance=~\"$instance\"}[$__rate_interval])) > 0",
              "legendFormat": "{{ "{{" }}reason}}"
            }
          ]
        },
        {
          "id": 10,
          "type": "timeseries",
          "title": "Warnings and audited writes",
          "description": "Writes that a stricter policy would reject.",
          "gridPos": { "x": 8, "y": 6, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "cps",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
          "id": 11,
          "type": "timeseries",
          "title": "Decisions",
          "description": "All decisions, by kind of lock and outcome.",
          "gridPos": { "x": 16, "y": 6, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "cps",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
          "id": 12,
          "type": "timeseries",
          "title": "Evidence",
          "description": "The evidence behind decisions. A high rate of `recorded` or `doubt` means that renewal times are uncertain.",
          "gridPos": { "x": 0, "y": 14, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "cps",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
          "id": 13,
          "type": "timeseries",
          "title": "Allowed takeovers",
          "description": "Changes from one holder to another.",
          "gridPos": { "x": 8, "y": 14, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "cps",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
          "id": 14,
          "type": "timeseries",
          "title": "Unchecked and malformed requests",
          "description": "Reviews whose evaluation failed or took too long, early takeovers that a replica was too busy to look into, and requests that were not valid reviews.",
          "gridPos": { "x": 16, "y": 14, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "cps",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
        { "id": 15, "type": "row", "title": "Latency", "gridPos": { "x": 0, "y": 22, "w": 24, "h": 1 } },
        {
          "id": 16,
          "type": "timeseries",
          "title": "Decisions",
          "description": "Time to decide, without HTTP handling.",
          "gridPos": { "x": 0, "y": 23, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
          "id": 17,
          "type": "timeseries",
          "title": "Requests",
          "description": "Time from the request headers to the response.",
          "gridPos": { "x": 8, "y": 23, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
          "id": 18,
          "type": "timeseries",
          "title": "In flight",
          "description": "Requests that are being read or checked.",
          "gridPos": { "x": 16, "y": 23, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
          "id": 19,
          "type": "row",
          "title": "Locks and watches",
          "gridPos": { "x": 0, "y": 31, "w": 24, "h": 1 }
        },
        {
          "id": 20,
          "type": "timeseries",
          "title": "Locks",
          "description": "Tracked locks, held locks, distinct holders, and what a theft would meet.",
          "gridPos": { "x": 0, "y": 32, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
          "id": 21,
          "type": "timeseries",
          "title": "Watch lag",
          "description": "Lower bound of the delay between a write and its watch event.",
          "gridPos": { "x": 8, "y": 32, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
          "id": 22,
          "type": "timeseries",
          "title": "Watches",
          "description": "Time since the last watch event or bookmark, which grows for a kind that nobody writes, and watch restarts.",
          "gridPos": { "x": 16, "y": 32, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
          "id": 23,
          "type": "timeseries",
          "title": "Flapping locks",
          "description": "By kind.",
          "gridPos": { "x": 0, "y": 40, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
          "id": 24,
          "type": "timeseries",
          "title": "Near misses",
          "description": "A leader kept its lock after a gap of more than half its lease. `lockwarden locks -A` names the locks.",
          "gridPos": { "x": 8, "y": 40, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
          "id": 25,
          "type": "timeseries",
          "title": "Lost leaders",
          "description": "Incidents by cause, and locks that have no leader now, or seem to have several. `lockwarden diagnose -A` has the details.",
          "gridPos": { "x": 16, "y": 40, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
          "id": 26,
          "type": "timeseries",
          "title": "Shared facts",
          "description": "Time until other replicas know who wrote a lock, and facts that were dropped.",
          "gridPos": { "x": 0, "y": 48, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
          "id": 27,
          "type": "timeseries",
          "title": "API server clock uncertainty",
          "description": "Width of the interval that contains the API server’s current time.",
          "gridPos": { "x": 8, "y": 48, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "max by (instance) (lockwarden_server_clock_width_seconds{job=~\"$job\", instance=~\"$instance\"})",
              "legendFormat": "{{ "{{" }}instance}}"
            }
          ]
        },
        { "id": 28, "type": "row", "title": "Process", "gridPos": { "x": 0, "y": 56, "w": 24, "h": 1 } },
        {
          "id": 29,
          "type": "timeseries",
          "title": "CPU",
          "description": "Cores used.",
          "gridPos": { "x": 0, "y": 57, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
          "id": 30,
          "type": "timeseries",
          "title": "Memory",
          "description": "Resident memory and used heap.",
          "gridPos": { "x": 8, "y": 57, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "bytes",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
          "id": 31,
          "type": "timeseries",
          "title": "Event loop",
          "description": "Event loop lag, 99th percentile.",
          "gridPos": { "x": 16, "y": 57, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
          "id": 32,
          "type": "timeseries",
          "title": "Dropped output",
          "description": "Log lines, Events and records that were not written.",
          "gridPos": { "x": 0, "y": 65, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
              "expr": "sum by (instance, cause) (increase(lockwarden_events_dropped_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}instance}}: Events ({{ "{{" }}cause}})"
            },
            {
              "refId": "C",
              "datasource": { "type": "prometheus", "uid": "${datasource}" },
              "expr": "sum by (instance, record) (increase(lockwarden_reviews_dropped_total{job=~\"$job\", instance=~\"$instance\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}instance}}: records ({{ "{{" }}record}})"
            }
          ]
        },
        {
          "id": 33,
          "type": "timeseries",
          "title": "Connections",
          "description": "Failed TLS handshakes and refused connections.",
          "gridPos": { "x": 8, "y": 65, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "cps",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
          "id": 34,
          "type": "timeseries",
          "title": "Certificates",
          "description": "Rotation steps and failures.",
          "gridPos": { "x": 16, "y": 65, "w": 8, "h": 8 },
          "datasource": { "type": "prometheus", "uid": "${datasource}" },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0,
              "thresholds": { "mode": "absolute", "steps": [{ "color": "green", "value": null }] }
            },
            "overrides": []
          },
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
