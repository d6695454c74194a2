# Rules for Prometheus. docs/monitoring.md explains how to load them, and what to do about each alert.
groups:
  - name: carillon
    rules:
      - alert: CarillonHostGone
        expr: up{job="carillon"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not answering"
          do: Restart the host, or replace it with another one.

      - alert: CarillonHostNotReady
        expr: carillon_host_ready == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          do: Check its /readyz endpoint for the reason.

      - alert: CarillonQuorumMissing
        expr: sum by (job) (rate(carillon_requests_refused_total{code="quorum_unavailable"}[5m])) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Requests are refused because too few owners of their keys are up
          do: Start the hosts that `carillon status` shows as down.

      - alert: CarillonPartitionsAtRisk
        expr: max by (job) (carillon_partitions_at_risk) > 0 and max by (job) (carillon_hosts{state="down"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A host is down, and {{ $value }} partitions will lose their quorum if another one fails
          do: Start the host that `carillon status` shows as down. If it will never return, replace it.

      - alert: CarillonHealingSoon
        expr: min by (job) (carillon_healing_due_seconds >= 0) < 900
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The cluster is about to remove or replace a host that is down
          do: If the host will return soon, run `carillon postpone TIME`. Otherwise, start a new host in the same zone.

      - alert: CarillonHealingBlocked
        expr: max by (job) (carillon_healing_blocked) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: A host is down, and the cluster cannot heal itself
          do: See `carillon status` for the reason.

      - alert: CarillonHealedToTwo
        expr: max by (job) (carillon_healed_to_two) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The cluster has healed to two hosts. If one of them fails, no key can be read or written
          do: Start the host that `carillon status` names, or a new one with the command that it prints.

      # Three days cover a weekend. The value is for the disk that will be full first.
      - alert: CarillonOutageFillsDisks
        expr: >-
          (max by (job, member) (carillon_host_down) == 1)
          * on (job) group_left min by (job) (carillon_disk_full_seconds < 3 * 86400)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: >-
            Expired and deleted values are not erased while {{ $labels.member }} is down, and a disk will be full in
            {{ $value | humanizeDuration }}
          do: Start {{ $labels.member }} again. If it will never return, `carillon doctor` prints the commands that replace or remove it.

      - alert: CarillonOverloaded
        expr: sum by (instance) (rate(carillon_requests_refused_total{code="overloaded"}[5m])) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is refusing {{ $value | humanize }} requests per second because it is overloaded"
          do: Slow the clients down, or add hosts.

      - alert: CarillonDiskFills
        expr: carillon_disk_used_bytes / carillon_disk_bytes > 0.85
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} is {{ $value | humanizePercentage }} full"
          do: Run `carillon doctor`, which explains how to free up space. Writes to a full disk are refused.

      - alert: CarillonWritesRefused
        expr: carillon_disk_above_high_water == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is refusing new values, because its disk is above the high-water mark"
          do: Run `carillon doctor`, which explains how to free up space. Reads, deletes and repair continue.

      - alert: CarillonDiskFullSoon
        expr: carillon_disk_full_seconds < 8 * 3600
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full in {{ $value | humanizeDuration }} at its recent growth rate"
          do: Run `carillon doctor` now, which explains how to free up space. The metric carillon_bucket_requests_total shows the busiest buckets.

      - alert: CarillonHostDegraded
        expr: max by (job, member) (max_over_time(carillon_host_degraded{cause=~"disk_slow|disk_hangs"}[1m])) == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.member }} is degraded: its disk is slow or hangs"
          do: Look for other programs that use its disk, and for errors in its system log. If the problem persists, replace the host.

      - alert: CarillonDiskSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(carillon_log_flush_seconds_bucket[10m]))) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "One in 100 flushes to the disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }}, which delays writes"
          do: Look for other programs that use this disk, and for disk errors in the system log.

      # Prometheus 3 stores the bound 1 as 1.0.
      - alert: CarillonThreadBlocked
        expr: >-
          sum by (instance, thread) (increase(carillon_event_loop_delay_seconds_count[10m]))
          - sum by (instance, thread) (increase(carillon_event_loop_delay_seconds_bucket{le=~"1|1[.]0"}[10m])) > 3
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A thread of {{ $labels.instance }} ({{ $labels.thread }}) is repeatedly blocked for more than a second"
          do: Check whether the machine is short of CPU or memory. If not, take a profile with `carillon profile --host HOST --thread THREAD`.

      - alert: CarillonRecordsDamaged
        expr: increase(carillon_corrupt_records_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} found damaged records, and is repairing them from the other owners"
          do: Check its disk and memory if this continues. If carillon_uncertain_repairs_total has risen too, the keys in its log may have lost their latest writes.

      - alert: CarillonRecordsLost
        expr: increase(carillon_lost_records_total[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has damaged records that no other owner has"
          do: Restore those keys from a backup; the host’s log lists them.

      - alert: CarillonLogDamaged
        expr: carillon_log_damaged_files > 0
        labels: { severity: critical }
        annotations:
          summary: "The commit log of {{ $labels.instance }} was damaged, and has lost flushed writes"
          do: Check its disk, then move log/*.damaged out of its data directory.

      - alert: CarillonTableStalled
        expr: carillon_table_stalled > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot write its table: its disk is failing, or its files were moved"
          do: Read the cause and the remedy in `carillon doctor` before you restart the host.

      - alert: CarillonHintsWait
        expr: min_over_time(carillon_hints_pending[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has held hints for another host for an hour"
          do: Run `carillon status` to find that host. Start it, or replace it if it will never return.

      - alert: CarillonDatacenterBehind
        expr: carillon_owed_age_seconds > 600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Another datacenter is missing writes from {{ $labels.instance }} that are {{ $value | humanizeDuration }} old"
          do: Check the network between the datacenters.

      - alert: CarillonGroupBehind
        expr: max by (job, bucket, group) (carillon_group_behind_seconds) > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The group {{ $labels.group }} of {{ $labels.bucket }} is {{ $value | humanizeDuration }} behind
          do: Run `carillon groups` to check whether a key is failing. If not, start or add consumers, or remove the group if it is no longer used.

      # The label `key` is set only if the grants of Prometheus' user cover that key.
      - alert: CarillonGroupKeyFails
        expr: max by (job, bucket, group, key) (carillon_group_failing_seconds) > 120
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ if $labels.key }}The key {{ $labels.key }}{{ else }}A key{{ end }} has been failing in the group
            {{ $labels.group }} of {{ $labels.bucket }} for {{ $value | humanizeDuration }}
          do: Fix the consumer, or skip the change with the command that `carillon doctor` prints.

      - alert: CarillonGroupStartsOver
        expr: max by (job, bucket, group) (carillon_group_starts_over) == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: The group {{ $labels.group }} of {{ $labels.bucket }} has to read all keys again, and has not finished after an hour
          do: Start or add consumers; `carillon groups` shows the current ones.

      - alert: CarillonGroupsFail
        expr: carillon_groups_measured == 0 or increase(carillon_feed_group_failures_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot read or store the positions of groups, so their consumers may be paused"
          do: Run `carillon doctor`, and start the hosts that it names for the groups. If it names none, see the log of this host.

      - alert: CarillonJobsLate
        expr: max by (job, bucket) (carillon_jobs_late) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The bucket {{ $labels.bucket }} has {{ $value }} or more late jobs
          do: Start or add workers that handle these jobs; `carillon jobs` lists them.

      # This rule uses the age, because a busy bucket always has some job that has just failed once.
      - alert: CarillonJobsFailing
        expr: max by (job, bucket) (carillon_jobs_failing) > 0 and max by (job, bucket) (carillon_jobs_failing_seconds) > 120
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The bucket {{ $labels.bucket }} has {{ $value }} or more failing jobs, and at least one keeps failing
          do: Run `carillon jobs` to see their errors. Fix the cause and run `carillon jobs retry --all --bucket BUCKET --name JOB --state failing`.

      - alert: CarillonJobsParked
        expr: max by (job, bucket) (carillon_jobs_parked) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The bucket {{ $labels.bucket }} has {{ $value }} or more parked jobs
          do: Run `carillon jobs` to see their errors. Fix the cause and run `carillon jobs retry KEY JOB --bucket BUCKET`, or cancel the job with `carillon jobs cancel KEY JOB --bucket BUCKET`.

      - alert: CarillonJobsUnmeasured
        expr: max by (job, bucket) (carillon_jobs_unmeasured) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The jobs of {{ $labels.bucket }} cannot be counted
          do: See `carillon jobs` for the reason.

      # A data thread tracks the expiry of up to 65,536 locks. Beyond that, abandoned locks expire late.
      - alert: CarillonLocksPileUp
        expr: carillon_locks_held > 50000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} manages {{ $value | humanize }} locks that are currently held"
          do: Run `carillon locks`, and look for a program that does not release its locks.

      - alert: CarillonActorCrashes
        expr: increase(carillon_actor_crashes_total[10m]) > 5
        labels: { severity: warning }
        annotations:
          summary: "An actor of the kind {{ $labels.kind }} on {{ $labels.instance }} keeps crashing"
          do: Run `carillon doctor`, which names the actor and its error. The log has the stack trace.

      - alert: CarillonRepairFails
        expr: increase(carillon_work_lost_total[30m]) > 3
        labels: { severity: warning }
        annotations:
          summary: "Repair work on {{ $labels.instance }} keeps failing"
          do: See its log for the reason; `carillon actors --host HOST` shows the last crash.

      - alert: CarillonPartitionUncompared
        expr: carillon_exchange_uncompared_seconds > 3600
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has not compared a partition with another host for {{ $value | humanizeDuration }}"
          do: Run `carillon status`, which shows both hosts and the progress of the comparison. If it makes no progress, check the logs of the two hosts.

      - alert: CarillonDeletionsHeld
        expr: max by (job) (carillon_deletions_held_seconds) > 3600
        labels: { severity: warning }
        annotations:
          summary: "Tombstones or expired values have been waiting to be erased for {{ $value | humanizeDuration }}"
          do: Run `carillon doctor`, which names the cause.

      - alert: CarillonNetworkSlow
        expr: max by (job, member) (max_over_time(carillon_host_degraded{cause="network_slow"}[1m])) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The network of {{ $labels.member }} is slow"
          do: Check its network link for errors and competing traffic, and check whether it is located far from the other hosts.

      - alert: CarillonClockApart
        expr: abs(carillon_clock_offset_seconds) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from the others' by {{ $value | humanizeDuration }}"
          do: Synchronise it with NTP. Last-write-wins and TTLs depend on the clocks.

      - alert: CarillonAutoscalerStuck
        expr: carillon_autoscaler_stuck > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The autoscaler on {{ $labels.instance }} cannot bring the cluster to its target
          do: Run `carillon doctor`, which explains why.

      - alert: CarillonCertificateExpires
        expr: carillon_certificate_expiration_timestamp_seconds - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: "The certificate of {{ $labels.instance }} or of its certificate authority expires in {{ $value | humanizeDuration }}"
          do: Replace the certificate files. The host loads them without a restart.

      # An expiry is reported for one more day. Leave this rule out if users often get access for a short time.
      - alert: CarillonUserExpires
        expr: min by (job) (carillon_user_expiration_timestamp_seconds > 0) - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: The access of a user expires within 14 days, or has just expired
          do: Run `carillon doctor` as an admin. It names the user, and the command that extends the access.

      # Assumes a daily backup. A host that was down may only know of an earlier one, so the rule uses the latest time of any host.
      - alert: CarillonBackupOld
        expr: time() - (max by (job) (carillon_backup_last_success_timestamp_seconds) > 0) > 36 * 3600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The last successful backup began {{ $value | humanizeDuration }} ago
          do: See `journalctl -u carillon-backup`, or the log of the CronJob, and run the backup again.

      - alert: CarillonBackupMissing
        expr: max by (job) (carillon_backup_last_success_timestamp_seconds) == 0
        for: 36h
        labels: { severity: warning }
        annotations:
          summary: No host knows of a successful backup
          do: Schedule one, as docs/backup.md describes. If the data needs no backup, delete this rule.
