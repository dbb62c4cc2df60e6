# For `promtool test rules`. Each alert fires for instance a, after its delay, and for no other.
rule_files: [../../packaging/prometheus/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="kinfs",instance="a"}', values: 1 0x99}
      - {series: 'up{job="other",instance="b"}', values: 0x99}
    alert_rule_test:
      - {alertname: KinfsDaemonDown, eval_time: 1m, exp_alerts: []}
      - alertname: KinfsDaemonDown
        eval_time: 70m
        exp_alerts:
          - exp_labels: {instance: a, severity: critical, job: kinfs}
            exp_annotations:
              summary: "kinfsd on a does not answer."
              description: "Run `systemctl status kinfsd` there."
  - interval: 1m
    input_series:
      - {series: 'kinfs_host_up{instance="a",host="server",kind="near"}', values: 1 0x99}
      - {series: 'kinfs_host_up{instance="a",host="laptop",kind="roaming"}', values: 0x99}
      - {series: 'kinfs_host_up{instance="b",host="server",kind="near"}', values: 0x99}
      - {series: 'kinfs_paused{instance="b"}', values: 1x99}
    alert_rule_test:
      - {alertname: KinfsHostDown, eval_time: 1m, exp_alerts: []}
      - alertname: KinfsHostDown
        eval_time: 70m
        exp_alerts:
          - exp_labels: {instance: a, severity: warning, host: server, kind: near}
            exp_annotations:
              summary: "a cannot reach server."
              description: "Start that host. If it is gone for good, see kinfs-howto(7)."
  - interval: 1m
    input_series:
      - {series: 'kinfs_degraded_writes_total{instance="a"}', values: 0+5x99}
      - {series: 'kinfs_degraded_writes_total{instance="b"}', values: 7x99}
    alert_rule_test:
      - {alertname: KinfsWritesDegraded, eval_time: 1m, exp_alerts: []}
      - alertname: KinfsWritesDegraded
        eval_time: 70m
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations:
              summary: "New changes on a have fewer copies than usual."
              description: "`kinfs status` names the hosts that are missing."
  - interval: 1m
    input_series:
      - {series: 'kinfs_hints{instance="a"}', values: 9x99}
      - {series: 'kinfs_hints{instance="b"}', values: 900-5x99}
      - {series: 'kinfs_hints{instance="c"}', values: 9x99}
      - {series: 'kinfs_host_up{instance="c",host="laptop"}', values: 0x99}
    alert_rule_test:
      - {alertname: KinfsChangesWait, eval_time: 1m, exp_alerts: []}
      - alertname: KinfsChangesWait
        eval_time: 70m
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations:
              summary: "a does not get its changes to hosts that are up."
              description: "`kinfs sync` says what is in the way."
  - interval: 1m
    input_series:
      - {series: 'kinfs_missing_blocks{instance="a"}', values: 0 2x99}
    alert_rule_test:
      - {alertname: KinfsBlocksMissing, eval_time: 1m, exp_alerts: []}
      - alertname: KinfsBlocksMissing
        eval_time: 70m
        exp_alerts:
          - exp_labels: {instance: a, severity: critical}
            exp_annotations:
              summary: "a misses data that no host in reach has."
              description: "Start all hosts. `kinfs status` names the files."
  - interval: 1m
    input_series:
      - {series: 'kinfs_damaged_total{instance="a"}', values: 0 1x99}
    alert_rule_test:
      - {alertname: KinfsDiskFails, eval_time: 1m, exp_alerts: []}
      - alertname: KinfsDiskFails
        eval_time: 70m
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations:
              summary: "The disk of a has damaged or refused data."
              description: "Check the disk. kinfs-howto(7) shows how to replace it."
  - interval: 1m
    input_series:
      - {series: 'kinfs_disk_free_bytes{instance="a"}', values: 50 9x99}
      - {series: 'kinfs_disk_size_bytes{instance="a"}', values: 100x99}
    alert_rule_test:
      - {alertname: KinfsDiskNearlyFull, eval_time: 1m, exp_alerts: []}
      - alertname: KinfsDiskNearlyFull
        eval_time: 70m
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations:
              summary: "Less than a tenth of the disk of a is free."
              description: "`kinfs status` and `kinfs history` show what takes the space."
  - interval: 1m
    input_series:
      - {series: 'kinfs_request_duration_seconds_bucket{instance="a",kind="put",le="1"}', values: 0+1x99}
      - {series: 'kinfs_request_duration_seconds_bucket{instance="a",kind="put",le="3"}', values: 0+9x99}
      - {series: 'kinfs_request_duration_seconds_bucket{instance="a",kind="put",le="+Inf"}', values: 0+9x99}
    alert_rule_test:
      - {alertname: KinfsWritesSlow, eval_time: 1m, exp_alerts: []}
      - alertname: KinfsWritesSlow
        eval_time: 70m
        exp_alerts:
          - exp_labels: {instance: a, severity: warning, kind: put}
            exp_annotations:
              summary: "Writes on a take over a second."
              description: "Check the disks and the network. Let hosts on slow lines roam."
  - interval: 1m
    input_series:
      - {series: 'kinfs_conflicts{instance="a"}', values: 0 3x99}
    alert_rule_test:
      - {alertname: KinfsConflicts, eval_time: 1m, exp_alerts: []}
      - alertname: KinfsConflicts
        eval_time: 70m
        exp_alerts:
          - exp_labels: {instance: a, severity: info}
            exp_annotations:
              summary: "a has conflicts that wait for a decision."
              description: "`kinfs conflicts` lists them."
  - interval: 1m
    input_series:
      - {series: 'kinfs_backups_overdue{instance="a"}', values: 0 1x99}
    alert_rule_test:
      - {alertname: KinfsBackupOverdue, eval_time: 10m, exp_alerts: []}
      - alertname: KinfsBackupOverdue
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations:
              summary: "a knows of no good daily backup in the last two days."
              description: "`kinfs status` names the host that makes it, and the last failure."
