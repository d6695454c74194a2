# promtool test rules alerts.test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: three hosts that are well
    interval: 1m
    input_series:
      - { series: 'up{job="carillon",instance="a"}', values: 1x180 }
      - { series: 'carillon_host_ready{job="carillon",instance="a"}', values: 1x180 }
      - { series: 'carillon_requests_refused_total{job="carillon",instance="a",code="quorum_unavailable"}', values: 7x180 }
      - { series: 'carillon_requests_refused_total{job="carillon",instance="a",code="overloaded"}', values: 0+30x180 }
      - { series: 'carillon_disk_bytes{job="carillon",instance="a"}', values: 100x180 }
      - { series: 'carillon_disk_used_bytes{job="carillon",instance="a"}', values: 80x180 }
      - { series: 'carillon_disk_above_high_water{job="carillon",instance="a"}', values: 0x180 }
      - { series: 'carillon_corrupt_records_total{job="carillon",instance="a"}', values: 3x180 }
      - { series: 'carillon_lost_records_total{job="carillon",instance="a"}', values: 1x180 }
      - { series: 'carillon_hints_pending{job="carillon",instance="a"}', values: 9x30 0 9x149 }
      - { series: 'carillon_owed_age_seconds{job="carillon",instance="a"}', values: 20x180 }
      - { series: 'carillon_exchange_uncompared_seconds{job="carillon",instance="a"}', values: 20x90 9000x5 20x84 }
      - { series: 'carillon_work_lost_total{job="carillon",instance="a"}', values: 0x90 1x90 }
      - { series: 'carillon_actor_crashes_total{job="carillon",instance="a",kind="eraser"}', values: 0x80 2x100 }
      - { series: 'carillon_clock_offset_seconds{job="carillon",instance="a"}', values: -0.2x180 }
      - { series: 'carillon_certificate_expiration_timestamp_seconds{job="carillon",instance="a"}', values: 2000000x180 }
      - { series: 'carillon_user_expiration_timestamp_seconds{job="carillon",instance="a"}', values: 0x90 2000000x90 }
      - { series: 'carillon_partitions_at_risk{job="carillon",instance="a"}', values: 256x180 }
      - { series: 'carillon_hosts{job="carillon",instance="a",state="down"}', values: 0x180 }
      - { series: 'carillon_disk_full_seconds{job="carillon",instance="a"}', values: 90000x90 9000000x90 }
      - { series: 'carillon_log_flush_seconds_bucket{job="carillon",instance="a",le="0.01"}', values: 0+600x180 }
      - { series: 'carillon_log_flush_seconds_bucket{job="carillon",instance="a",le="+Inf"}', values: 0+601x180 }
      - { series: 'carillon_event_loop_delay_seconds_bucket{job="carillon",instance="a",thread="data",le="1"}', values: 0+2400x180 }
      - { series: 'carillon_event_loop_delay_seconds_count{job="carillon",instance="a",thread="data"}', values: 1+2400x180 }
    promql_expr_test:
      - expr: ALERTS
        eval_time: 85m
        exp_samples: []

  - name: healing that is far off, near, and blocked
    interval: 1m
    input_series:
      - { series: 'carillon_healing_due_seconds{job="carillon",instance="a"}', values: 1800-60x20 -1x30 }
      - { series: 'carillon_healing_due_seconds{job="carillon",instance="b"}', values: -1x51 }
      - { series: 'carillon_healing_blocked{job="carillon",instance="a"}', values: 0x20 1x30 }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 10m, exp_samples: [] }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 19m
        exp_samples: [{ labels: '{alertname="CarillonHealingSoon"}', value: 1 }]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{ labels: '{alertname="CarillonHealingBlocked"}', value: 1 }]

  - name: a host that is down while disks fill, and a healing to two
    interval: 1m
    input_series:
      - { series: 'carillon_host_down{job="carillon",instance="a",member="c"}', values: 1x19 0x20 }
      - { series: 'carillon_host_down{job="carillon",instance="b",member="c"}', values: 1x19 0x20 }
      - { series: 'carillon_host_down{job="carillon",instance="b",member="d"}', values: 0x40 }
      - { series: 'carillon_disk_full_seconds{job="carillon",instance="a"}', values: 900000x9 90000x30 }
      - { series: 'carillon_disk_full_seconds{job="carillon",instance="b"}', values: 900000x9 36000x30 }
      - { series: 'carillon_healed_to_two{job="carillon",instance="a"}', values: 0x19 1x20 }
    alert_rule_test:
      - { alertname: CarillonOutageFillsDisks, eval_time: 8m }
      - alertname: CarillonOutageFillsDisks
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: critical, job: carillon, member: c }
            exp_annotations:
              summary: Expired and deleted values are not erased while c is down, and a disk will be full in 10h 0m 0s
              do: Start c again. If it will never return, `carillon doctor` prints the commands that replace or remove it.
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="CarillonHealedToTwo"}', value: 1 }]

  - name: a host that is gone, one that is not ready, and keys without a quorum
    interval: 1m
    input_series:
      - { series: 'up{job="carillon",instance="a"}', values: 1 1 0x20 }
      - { series: 'up{job="other",instance="z"}', values: 0x22 }
      - { series: 'carillon_host_ready{job="carillon",instance="b"}', values: 1 1 0x20 }
      - { series: 'carillon_requests_refused_total{job="carillon",instance="b",code="quorum_unavailable"}', values: 0 0 0+5x20 }
    alert_rule_test:
      - alertname: CarillonHostGone
        eval_time: 3m
      - alertname: CarillonHostGone
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, job: carillon, instance: a }
            exp_annotations: { summary: a is not answering, do: "Restart the host, or replace it with another one." }
      - alertname: CarillonHostNotReady
        eval_time: 5m
      - alertname: CarillonHostNotReady
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: warning, job: carillon, instance: b }
            exp_annotations: { summary: b is not ready, do: Check its /readyz endpoint for the reason. }
      - alertname: CarillonQuorumMissing
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: critical, job: carillon }
            exp_annotations:
              summary: Requests are refused because too few owners of their keys are up
              do: Start the hosts that `carillon status` shows as down.

  - name: a host with too much to do, a disk that fills and fails, a clock and a certificate that run out
    interval: 1m
    input_series:
      - { series: 'carillon_requests_refused_total{job="carillon",instance="a",code="overloaded"}', values: 0+600x180 }
      - { series: 'carillon_disk_bytes{job="carillon",instance="a"}', values: 100x180 }
      - { series: 'carillon_disk_used_bytes{job="carillon",instance="a"}', values: 90x180 }
      - { series: 'carillon_corrupt_records_total{job="carillon",instance="a"}', values: 0+1x180 }
      - { series: 'carillon_lost_records_total{job="carillon",instance="a"}', values: 0+1x180 }
      - { series: 'carillon_table_stalled{job="carillon",instance="a"}', values: 1x180 }
      - { series: 'carillon_host_degraded{job="carillon",instance="a",member="b",cause="disk_hangs"}', values: 1x180 }
      - { series: 'carillon_host_degraded{job="carillon",instance="c",member="b",cause="disk_slow"}', values: 1x180 }
      - { series: 'carillon_deletions_held_seconds{job="carillon",instance="a",work="purge"}', values: 0+60x180 }
      - { series: 'carillon_deletions_held_seconds{job="carillon",instance="b",work="expiry"}', values: 0+60x180 }
      - { series: 'carillon_host_degraded{job="carillon",instance="a",member="c",cause="network_slow"}', values: 1x180 }
      - { series: 'carillon_log_damaged_files{job="carillon",instance="a"}', values: 1x180 }
      - { series: 'carillon_autoscaler_stuck{job="carillon",instance="a"}', values: 1x180 }
      - { series: 'carillon_hints_pending{job="carillon",instance="a"}', values: 9x180 }
      - { series: 'carillon_owed_age_seconds{job="carillon",instance="a"}', values: 0+60x180 }
      - { series: 'carillon_exchange_uncompared_seconds{job="carillon",instance="a"}', values: 0+60x180 }
      - { series: 'carillon_work_lost_total{job="carillon",instance="a"}', values: 0+1x180 }
      - { series: 'carillon_actor_crashes_total{job="carillon",instance="a",kind="eraser"}', values: 0+1x180 }
      - { series: 'carillon_clock_offset_seconds{job="carillon",instance="a"}', values: -3x180 }
      - { series: 'carillon_certificate_expiration_timestamp_seconds{job="carillon",instance="a"}', values: 500000x180 }
      - { series: 'carillon_user_expiration_timestamp_seconds{job="carillon",instance="a"}', values: 500000x180 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 120m
        exp_samples:
          - { labels: '{alertname="CarillonOverloaded"}', value: 1 }
          - { labels: '{alertname="CarillonDiskFills"}', value: 1 }
          - { labels: '{alertname="CarillonRecordsDamaged"}', value: 1 }
          - { labels: '{alertname="CarillonRecordsLost"}', value: 1 }
          - { labels: '{alertname="CarillonLogDamaged"}', value: 1 }
          - { labels: '{alertname="CarillonTableStalled"}', value: 1 }
          - { labels: '{alertname="CarillonHostDegraded"}', value: 1 }
          - { labels: '{alertname="CarillonNetworkSlow"}', value: 1 }
          - { labels: '{alertname="CarillonDeletionsHeld"}', value: 1 }
          - { labels: '{alertname="CarillonHintsWait"}', value: 1 }
          - { labels: '{alertname="CarillonDatacenterBehind"}', value: 1 }
          - { labels: '{alertname="CarillonRepairFails"}', value: 1 }
          - { labels: '{alertname="CarillonPartitionUncompared"}', value: 1 }
          - { labels: '{alertname="CarillonActorCrashes"}', value: 1 }
          - { labels: '{alertname="CarillonClockApart"}', value: 1 }
          - { labels: '{alertname="CarillonAutoscalerStuck"}', value: 1 }
          - { labels: '{alertname="CarillonCertificateExpires"}', value: 1 }
          - { labels: '{alertname="CarillonUserExpires"}', value: 1 }

  - name: a cluster without reserve, a disk that is full tonight, a slow disk, and a thread that is blocked
    interval: 1m
    input_series:
      - { series: 'carillon_partitions_at_risk{job="carillon",instance="a"}', values: 0x10 170x80 }
      - { series: 'carillon_partitions_at_risk{job="carillon",instance="b"}', values: 0x10 170x80 }
      - { series: 'carillon_hosts{job="carillon",instance="a",state="down"}', values: 0x10 1x80 }
      - { series: 'carillon_disk_full_seconds{job="carillon",instance="a"}', values: 9000000x10 18000x80 }
      - { series: 'carillon_disk_above_high_water{job="carillon",instance="a"}', values: 0x10 1x80 }
      - { series: 'carillon_log_flush_seconds_bucket{job="carillon",instance="a",le="0.5"}', values: 0+60x90 }
      - { series: 'carillon_log_flush_seconds_bucket{job="carillon",instance="a",le="1"}', values: 0+120x90 }
      - { series: 'carillon_log_flush_seconds_bucket{job="carillon",instance="a",le="+Inf"}', values: 0+120x90 }
      - { series: 'carillon_event_loop_delay_seconds_bucket{job="carillon",instance="a",thread="data",le="1"}', values: 0+2400x90 }
      - { series: 'carillon_event_loop_delay_seconds_count{job="carillon",instance="a",thread="data"}', values: 0+2401x90 }
      - { series: 'carillon_event_loop_delay_seconds_bucket{job="carillon",instance="b",thread="data",le="1.0"}', values: 0+2400x90 }
      - { series: 'carillon_event_loop_delay_seconds_bucket{job="carillon",instance="b",thread="data",le="10.0"}', values: 0+2401x90 }
      - { series: 'carillon_event_loop_delay_seconds_count{job="carillon",instance="b",thread="data"}', values: 0+2401x90 }
    alert_rule_test:
      - alertname: CarillonPartitionsAtRisk
        eval_time: 15m
      - alertname: CarillonPartitionsAtRisk
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: carillon }
            exp_annotations:
              summary: A host is down, and 170 partitions will lose their quorum if another one fails
              do: Start the host that `carillon status` shows as down. If it will never return, replace it.
      - alertname: CarillonDiskFullSoon
        eval_time: 20m
      - alertname: CarillonDiskFullSoon
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: critical, job: carillon, instance: a }
            exp_annotations:
              summary: The disk of a will be full in 5h 0m 0s at its recent growth rate
              do: Run `carillon doctor` now, which explains how to free up space. The metric carillon_bucket_requests_total shows the busiest buckets.
      - alertname: CarillonWritesRefused
        eval_time: 5m
      - alertname: CarillonWritesRefused
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: critical, job: carillon, instance: a }
            exp_annotations:
              summary: a is refusing new values, because its disk is above the high-water mark
              do: Run `carillon doctor`, which explains how to free up space. Reads, deletes and repair continue.
      - alertname: CarillonDiskSlow
        eval_time: 5m
      - alertname: CarillonDiskSlow
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: One in 100 flushes to the disk of a takes 990ms, which delays writes
              do: Look for other programs that use this disk, and for disk errors in the system log.
      - alertname: CarillonThreadBlocked
        eval_time: 5m
      - alertname: CarillonThreadBlocked
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, thread: data }
            exp_annotations:
              summary: A thread of a (data) is repeatedly blocked for more than a second
              do: Check whether the machine is short of CPU or memory. If not, take a profile with `carillon profile --host HOST --thread THREAD`.
          - exp_labels: { severity: warning, instance: b, thread: data }
            exp_annotations:
              summary: A thread of b (data) is repeatedly blocked for more than a second
              do: Check whether the machine is short of CPU or memory. If not, take a profile with `carillon profile --host HOST --thread THREAD`.

  - name: backups that have stopped, that never ran, and that one host has missed
    interval: 5m
    input_series:
      - { series: 'carillon_backup_last_success_timestamp_seconds{job="stopped",instance="a"}', values: 3600x460 }
      - { series: 'carillon_backup_last_success_timestamp_seconds{job="never",instance="a"}', values: 0x460 }
      - { series: 'carillon_backup_last_success_timestamp_seconds{job="well",instance="a"}', values: 3600x300 90000x159 }
      - { series: 'carillon_backup_last_success_timestamp_seconds{job="well",instance="b"}', values: 3600x460 }
      - { series: 'carillon_backup_last_success_timestamp_seconds{job="well",instance="c"}', values: 0x460 }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 35h
        exp_samples: []
      - expr: count by (alertname, job) (ALERTS)
        eval_time: 38h
        exp_samples:
          - { labels: '{alertname="CarillonBackupOld",job="stopped"}', value: 1 }
          - { labels: '{alertname="CarillonBackupMissing",job="never"}', value: 1 }
    alert_rule_test:
      - alertname: CarillonBackupOld
        eval_time: 38h
        exp_alerts:
          - exp_labels: { severity: warning, job: stopped }
            exp_annotations:
              summary: The last successful backup began 1d 13h 0m 0s ago
              do: See `journalctl -u carillon-backup`, or the log of the CronJob, and run the backup again.

  - name: a group that falls behind while another host takes over the reporting; other trouble with groups and locks
    interval: 1m
    input_series:
      - { series: 'carillon_group_behind_seconds{instance="a",bucket="orders",group="billing"}', values: 0+60x8 stale }
      - { series: 'carillon_group_behind_seconds{instance="b",bucket="orders",group="billing"}', values: _x9 540+60x5 0x60 }
      - { series: 'carillon_group_behind_seconds{instance="b",bucket="orders",group="mail"}', values: 2x70 }
      - { series: 'carillon_group_starts_over{instance="b",bucket="orders",group="mail"}', values: 1x20 0x50 }
      - { series: 'carillon_group_starts_over{instance="b",bucket="orders",group="index"}', values: 1x70 }
      - { series: 'carillon_groups_measured{instance="b"}', values: 1x70 }
      - { series: 'carillon_groups_measured{instance="c"}', values: 0x70 }
      - { series: 'carillon_feed_group_failures_total{instance="a"}', values: 0+1x70 }
      - { series: 'carillon_locks_held{instance="a"}', values: 0+1000x70 }
      - { series: 'carillon_locks_held{instance="b"}', values: 1000x70 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - { labels: '{alertname="CarillonGroupStartsOver"}', value: 1 }
          - { labels: '{alertname="CarillonGroupsFail"}', value: 2 }
          - { labels: '{alertname="CarillonLocksPileUp"}', value: 1 }
    alert_rule_test:
      - alertname: CarillonGroupBehind
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: warning, bucket: orders, group: billing }
            exp_annotations:
              summary: The group billing of orders is 12m 0s behind
              do: Run `carillon groups` to check whether a key is failing. If not, start or add consumers, or remove the group if it is no longer used.

  - name: jobs that stay late while another host takes over the reporting, are late briefly, are parked, or cannot be counted
    interval: 1m
    input_series:
      - { series: 'carillon_jobs_late{instance="a",bucket="orders"}', values: 7x3 stale }
      - { series: 'carillon_jobs_late{instance="b",bucket="orders"}', values: _x4 9x4 0x10 }
      - { series: 'carillon_jobs_late{instance="b",bucket="mails"}', values: 0x3 50x3 0x10 }
      - { series: 'carillon_jobs_parked{instance="b",bucket="orders"}', values: 0x3 2x4 0x10 }
      - { series: 'carillon_jobs_parked{instance="b",bucket="mails"}', values: 0x18 }
      - { series: 'carillon_jobs_unmeasured{instance="b",bucket="carts"}', values: 1x12 0x5 }
    alert_rule_test:
      - alertname: CarillonJobsLate
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, bucket: orders }
            exp_annotations:
              summary: The bucket orders has 9 or more late jobs
              do: Start or add workers that handle these jobs; `carillon jobs` lists them.
      - { alertname: CarillonJobsLate, eval_time: 15m, exp_alerts: [] }
      - alertname: CarillonJobsParked
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, bucket: orders }
            exp_annotations:
              summary: The bucket orders has 2 or more parked jobs
              do: Run `carillon jobs` to see their errors. Fix the cause and run `carillon jobs retry KEY JOB --bucket BUCKET`, or cancel the job with `carillon jobs cancel KEY JOB --bucket BUCKET`.
      - { alertname: CarillonJobsParked, eval_time: 15m, exp_alerts: [] }
      - alertname: CarillonJobsUnmeasured
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: warning, bucket: carts }
            exp_annotations:
              summary: The jobs of carts cannot be counted
              do: See `carillon jobs` for the reason.
      - { alertname: CarillonJobsUnmeasured, eval_time: 15m, exp_alerts: [] }

  - name: jobs that keep failing, and a bucket in which ever other jobs fail once
    interval: 1m
    input_series:
      - { series: 'carillon_jobs_failing{instance="a",bucket="orders"}', values: 20x6 0x3 }
      - { series: 'carillon_jobs_failing_seconds{instance="a",bucket="orders"}', values: 0+60x6 0x3 }
      - { series: 'carillon_jobs_failing{instance="a",bucket="mails"}', values: 3x10 }
      - { series: 'carillon_jobs_failing_seconds{instance="a",bucket="mails"}', values: 1x10 }
    alert_rule_test:
      - alertname: CarillonJobsFailing
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, bucket: orders }
            exp_annotations:
              summary: The bucket orders has 20 or more failing jobs, and at least one keeps failing
              do: Run `carillon jobs` to see their errors. Fix the cause and run `carillon jobs retry --all --bucket BUCKET --name JOB --state failing`.
      - { alertname: CarillonJobsFailing, eval_time: 9m, exp_alerts: [] }

  - name: a key that keeps failing, one whose name Prometheus may not read, and one that fails briefly
    interval: 1m
    input_series:
      - { series: 'carillon_group_failing_seconds{instance="a",bucket="orders",group="mail",key="o-17"}', values: 0+60x6 stale }
      - { series: 'carillon_group_failing_seconds{instance="a",bucket="_others",group="_others"}', values: 0+60x6 stale }
      - { series: 'carillon_group_failing_seconds{instance="a",bucket="orders",group="index",key="o-3"}', values: _x3 0+60x2 stale }
    alert_rule_test:
      - alertname: CarillonGroupKeyFails
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, bucket: orders, group: mail, key: o-17 }
            exp_annotations:
              summary: The key o-17 has been failing in the group mail of orders for 5m 0s
              do: Fix the consumer, or skip the change with the command that `carillon doctor` prints.
          - exp_labels: { severity: warning, bucket: _others, group: _others }
            exp_annotations:
              summary: A key has been failing in the group _others of _others for 5m 0s
              do: Fix the consumer, or skip the change with the command that `carillon doctor` prints.
      - { alertname: CarillonGroupKeyFails, eval_time: 8m, exp_alerts: [] }
