# Alert rules for Prometheus; see kinfs-metrics(7). The scrape job of the hosts that are always on must be named kinfs.
groups:
  - name: kinfs
    rules:
      - alert: KinfsDaemonDown
        expr: up{job="kinfs"} == 0 or kinfs_responding == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "kinfsd on {{ $labels.instance }} does not answer."
          description: "Run `systemctl status kinfsd` there."
      - alert: KinfsHostDown
        expr: kinfs_host_up{kind="near"} == 0 unless on (instance) kinfs_paused == 1
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $labels.host }}."
          description: "Start that host. If it is gone for good, see kinfs-howto(7)."
      - alert: KinfsWritesDegraded
        expr: rate(kinfs_degraded_writes_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "New changes on {{ $labels.instance }} have fewer copies than usual."
          description: "`kinfs status` names the hosts that are missing."
      - alert: KinfsChangesWait
        expr: kinfs_hints > 0 and delta(kinfs_hints[30m]) >= 0 unless on (instance) kinfs_host_up == 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not get its changes to hosts that are up."
          description: "`kinfs sync` says what is in the way."
      - alert: KinfsBlocksMissing
        expr: kinfs_missing_blocks > 0 or kinfs_lost_file_parts > 0 or kinfs_unreachable_files > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} misses data that no host in reach has."
          description: "Start all hosts. `kinfs status` names the files."
      - alert: KinfsDiskFails
        expr: increase(kinfs_damaged_total[2h]) > 0 or increase(kinfs_failed_saves_total[2h]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} has damaged or refused data."
          description: "Check the disk. kinfs-howto(7) shows how to replace it."
      - alert: KinfsDiskNearlyFull
        expr: kinfs_disk_free_bytes / kinfs_disk_size_bytes < 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Less than a tenth of the disk of {{ $labels.instance }} is free."
          description: "`kinfs status` and `kinfs history` show what takes the space."
      - alert: KinfsWritesSlow
        expr: histogram_quantile(0.9, rate(kinfs_request_duration_seconds_bucket{kind="put"}[5m])) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Writes on {{ $labels.instance }} take over a second."
          description: "Check the disks and the network. Let hosts on slow lines roam."
      - alert: KinfsBackupOverdue
        expr: kinfs_backups_overdue > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} knows of no good daily backup in the last two days."
          description: "`kinfs status` names the host that makes it, and the last failure."
      - alert: KinfsConflicts
        expr: kinfs_conflicts > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} has conflicts that wait for a decision."
          description: "`kinfs conflicts` lists them."
