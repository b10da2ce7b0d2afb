# Alerts for Prometheus. The servers of an ensemble are the targets of one scrape job, whose name identifies the
# ensemble. Standalone gateways have a job of their own, and so have the metrics of tenants: see docs/operating/monitoring.md.
#
# The annotation `action` of an alert says what to do first, and `runbook_url` where to read on. No action relies on
# /readyz, which gives no reason if the servers have an auth file.
groups:
  - name: quorate-ensemble
    rules:
      - alert: QuorateNoLeader
        # Every server with a quorum serves, not only the leader. So a single server that can be scraped is enough to
        # know that there is a leader. A server with a full disk does not serve, but still has its role.
        expr: |
          max by (job) (quorate_serving) == 0
          unless on (job) (quorate_disk_full == 1 and ignoring (role) quorate_role{role!="looking"} == 1)
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} accepts no writes: it has no leader with a quorum"
          action: >-
            `quorate status` names the missing servers: start enough of them for a majority. With an auth file, it needs
            a token with the scope cluster:read; without a token, read the log of a server that runs.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/trouble.md#no-quorum

      - alert: QuorateNoMetrics
        # Without metrics, nothing tells an outage from a monitoring system that has no access. An ensemble is any job
        # that had the metric within the last hour, or within the last week if it still has scrape targets. A job that
        # was never scraped is known only by its name.
        expr: |
          count by (job) (last_over_time(quorate_serving[1h]) or up and on (job) last_over_time(quorate_serving[1w]))
          unless on (job) quorate_serving
          or max by (job) (up{job=~".*quorate.*", job!~".*-tenants"}) == 0
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: "no server of {{ $labels.job }} can be scraped: all are down, or Prometheus has no access"
          action: >-
            Try `curl http://HOST:PORT/livez` at the port `health` of a server, which needs no token. If it answers, the
            server runs, and Prometheus' page Targets shows why scrapes fail, such as 401 for an expired token: scrape
            the port `health` instead. If no server answers, start the servers.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/monitoring.md#scrapes-that-fail

      - alert: QuorateNotServing
        # QuorateDiskFull and QuorateNoLeader name the cause, so this alert is for the other causes.
        expr: (quorate_serving == 0 unless quorate_disk_full == 1) and on (job) quorate_serving == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not accept writes"
          action: >-
            `quorate status --server HOST:PORT` says why this server does not accept writes, while others do. With an
            auth file, it needs a token with the scope cluster:read; without a token, read the log of the server.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/trouble.md#a-follower-lags

      - alert: QuorateServerDown
        expr: up{job=~".*quorate.*"} == 0 or up == 0 and on (job) quorate_serving
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.job }} cannot be scraped"
          action: >-
            Try `curl http://HOST:PORT/livez` at the port `health` of the server, which needs no token. If it answers,
            Prometheus' page Targets shows why scrapes fail, such as 401 for an expired token. Otherwise start or
            restart the server: while a voter is down, the ensemble tolerates one failure fewer.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/monitoring.md#scrapes-that-fail

      - alert: QuorateOneFailureFromOutage
        # The number of serving voters is a majority or less. Observers do not count. Ensembles of one or two voters
        # are left out, because they never tolerate a failure.
        expr: |
          (sum by (job) (quorate_serving and ignoring (role) quorate_role{role=~"leading|following"} == 1) > 0)
          <= floor(max by (job) (quorate_voters > 2) / 2) + 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} loses its quorum if one more server fails"
          action: >-
            A voter cannot be scraped, or accepts no writes. `quorate members` shows which servers are missing, and not
            only without metrics. Bring the voter back before you restart any other server.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/trouble.md#no-quorum

      - alert: QuorateElections
        expr: sum by (job) (increase(quorate_elections_total[15m])) > 3 * count by (job) (quorate_elections_total)
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} elects a leader repeatedly"
          action: >-
            `quorate events` says why each election began, such as a paused server, a slow disk or a broken link.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/trouble.md#causes

      - alert: QuorateBehind
        # Only the leader can compare the servers at one instant: each is scraped at another.
        expr: max by (job, server) (quorate_learner_lag_seconds) > 5
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "server {{ $labels.server }} of {{ $labels.job }} lags by {{ $value | humanizeDuration }}"
          action: >-
            `quorate members` shows whether the server is synchronizing. If it is not, check the disk and the network of
            the server.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/trouble.md#a-follower-lags

      - alert: QuorateVersionsDiffer
        expr: count by (job) (count by (job, version, commit) (quorate_build_info)) > 1
        for: 6h
        labels: { severity: info }
        annotations:
          summary: "the servers of {{ $labels.job }} run different versions"
          action: "`quorate status --server HOST:PORT` shows the version and commit of a server. Finish the update."
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/updates.md#upgrade-an-ensemble

      - alert: QuorateAuthFilesDiffer
        # A server without an auth file has the hash `none`.
        expr: count by (job) (count by (job, hash) (quorate_auth_file_info)) > 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "the servers of {{ $labels.job }} have different auth files, so their callers have different rights"
          action: >-
            `sha256sum` of the right file begins with the label `hash` of the servers that use it. Copy it to the
            others, which load it without a restart. If a server keeps its old file, `quorate serve --check` says why.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/auth-file.md

      - alert: QuorateTokenKeysDiffer
        expr: count by (job) (count by (job, hash) (quorate_token_keys_info)) > 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "the servers of {{ $labels.job }} accept the tokens of different keys, so a removed key may still work"
          action: >-
            `quorate status` names the servers and their keys. Give all of them the same auth file, and the same files
            with keys.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/tokens.md#replacing-a-key

      - alert: QuorateTokenExpires
        expr: min by (job) (quorate_token_expiry_timestamp_seconds) - time() and on (job) quorate_tokens_expiring > 0
        labels: { severity: warning }
        annotations:
          summary: "a token that a client of {{ $labels.job }} uses expires in {{ $value | humanizeDuration }}"
          action: "`quorate status` names its subject. Sign a new token, and replace the client's token file."
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/tokens.md#long-lived-tokens

      - alert: QuorateFileUnusable
        expr: quorate_unusable_files > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot apply its auth file, keys or certificates"
          action: >-
            `quorate status` names the file and its fault. Correct it: until then, access that you have taken away may
            go on, and the server may not start again.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/trouble.md#a-file-cannot-be-applied

      - alert: QuorateClockWrong
        # A sample has the time at which its scrape began. A scrape takes at most 10 s by default.
        expr: abs(quorate_time_seconds - timestamp(quorate_time_seconds)) > 15
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the clocks of {{ $labels.instance }} and of Prometheus differ by {{ $value | humanizeDuration }}"
          action: >-
            Run `timedatectl` on both hosts, and turn the synchronization on where it is off. From 30 s on, valid tokens
            can be refused.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/trouble.md#a-wrong-clock

      - alert: QuorateForeignMember
        expr: max by (job) (quorate_foreign_members) > 0
        labels: { severity: warning }
        annotations:
          summary: "a server of {{ $labels.job }} has the data of another ensemble with the same name"
          action: >-
            `quorate status` names the server, which does not count. Start it with its right disk, or with a new data
            directory, and keep the old one.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/wrong-data.md#a-disk-of-another-ensemble

      - alert: QuorateTwoEnsembles
        expr: max by (job) (quorate_foreign_outsiders) > 0
        labels: { severity: critical }
        annotations:
          summary: "the servers of {{ $labels.job }} form two ensembles with one name, and clients may write to both"
          action: "`quorate status` names the servers of the other one. Stop the ensemble whose data you do not want."
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/wrong-data.md#two-ensembles

      - alert: QuorateVotersUnlisted
        expr: quorate_unlisted_voters > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "the settings of {{ $labels.instance }} lack voters, so lost disks can split the ensemble"
          action: "`quorate status` names the voters. List all servers in `member`. A changed file needs no restart."
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/membership.md#keep-the-files-current

      - record: job:quorate_backup_timestamp_seconds:max
        # Only the server that was asked knows of a backup, and only until it restarts. So this rule carries its own
        # result forward, beyond Prometheus' retention, unless a wrong clock has put that into the future.
        expr: |
          max by (job) (
            max_over_time(quorate_backup_timestamp_seconds[2w]) > 0
            or last_over_time(job:quorate_backup_timestamp_seconds:max[2w]) < time()
          )
          and on (job) up

      - alert: QuorateBackupOld
        # The limit suits daily backups.
        expr: time() - job:quorate_backup_timestamp_seconds:max > 26 * 3600
        labels: { severity: warning }
        annotations:
          summary: "the last backup of {{ $labels.job }} is {{ $value | humanizeDuration }} old"
          action: >-
            Make one now with `quorate backup --keep 14 DIR`. Then read the output of the timer or CronJob that should
            have made it: its token may have expired, or its disk may be full.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/backup.md#on-a-schedule

      - alert: QuorateTenantNearLimit
        expr: |
          max by (job, tenant) (
            quorate_tenant_znodes / quorate_tenant_znodes_limit > 0.9
            or quorate_tenant_data_bytes / quorate_tenant_data_limit_bytes > 0.9
            or quorate_tenant_overhead_bytes / quorate_tenant_overhead_limit_bytes > 0.9
            or quorate_tenant_sessions / quorate_tenant_sessions_limit > 0.9
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the tenant {{ $labels.tenant }} of {{ $labels.job }} uses over 90 % of a limit"
          action: >-
            `quorate tenant show {{ $labels.tenant }}` shows the usage and all limits. Raise the limit with
            `quorate tenant set`, or ask the team to use less. At the limit, requests of the tenant fail with
            QUOTA_EXCEEDED.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/tenants.md#limits

  - name: quorate-server
    rules:
      - alert: QuorateDiskFull
        expr: quorate_disk_full == 1
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ $labels.instance }} rejects writes because its disk is full, or because it has too many open files
          action: >-
            The log of the server says which. `df -h DATA_DIR` shows the volume: remove other files, enlarge it, or
            delete znodes with `quorate deleteall PATH`. For open files, raise `ulimit -n`, or `LimitNOFILE=` of the
            systemd unit. Reads continue, and writes resume automatically.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/trouble.md#a-full-disk

      - record: instance:quorate_disk_available_bytes:with_archive
        # The archive gives way to everything else, so its space counts as free.
        expr: quorate_disk_available_bytes + quorate_disk_archive_bytes or quorate_disk_available_bytes + 0

      - alert: QuorateDiskFilling
        # Free space rises and falls with each snapshot, so the trend counts only on a disk that is mostly used.
        expr: |
          (
            instance:quorate_disk_available_bytes:with_archive / quorate_disk_capacity_bytes < 0.1
            or instance:quorate_disk_available_bytes:with_archive / quorate_disk_capacity_bytes < 0.4
            and predict_linear(instance:quorate_disk_available_bytes:with_archive[6h], 24 * 3600) < 0
          )
          unless quorate_disk_full == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "the disk of {{ $labels.instance }} is filling up: {{ $value | humanizePercentage }} are free"
          action: >-
            Less than a tenth is free, or the rest lasts less than a day. `df -h DATA_DIR` and `du -sh DATA_DIR` show
            whether the server or other files use the space. Remove those, enlarge the volume, or delete znodes with
            `quorate deleteall PATH`.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/trouble.md#a-full-disk

      - alert: QuorateMemoryLimit
        expr: quorate_state_memory_bytes > 0.9 * (quorate_state_memory_limit_bytes > 0)
        labels: { severity: warning }
        annotations:
          summary: >-
            znodes use {{ $value | humanize1024 }}B of memory at {{ $labels.instance }}, over 90 % of memory_limit
          action: >-
            At the limit the server rejects writes that grow the state. Delete znodes with `quorate deleteall PATH`, or
            raise memory_limit on every server.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/reference/limits.md#memory

      - alert: QuorateSlowDisk
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (
            rate(quorate_log_sync_duration_seconds_bucket[5m])
          )) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "1 % of the log syncs of {{ $labels.instance }} take longer than {{ $value | humanizeDuration }}"
          action: >-
            Every write waits for the syncs of a quorum. `iostat -x 1` shows the load of the disk: check for other
            processes that write to it.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/disks.md#slow-disks-and-fsync-latency

      - alert: QuorateDiskHangs
        expr: quorate_disk_sync_seconds > 10
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "the disk of {{ $labels.instance }} has not completed a write for {{ $value | humanizeDuration }}"
          action: >-
            Check the disk, its controller or its network, beginning with `dmesg`. The other servers go on without it,
            unless it is needed for a quorum: see `quorate members`.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/disks.md#slow-disks-and-fsync-latency

      - alert: QuorateSlowCommits
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (
            rate(quorate_commit_duration_seconds_bucket[5m])
          )) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            1 % of the txns take longer than {{ $value | humanizeDuration }} to commit at {{ $labels.instance }}
          action: >-
            `quorate members` shows the lag and the latency of each server, and `quorate status --server HOST:PORT`
            whether its disk is slow.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/trouble.md#a-follower-lags

      - alert: QuorateStalls
        expr: rate(quorate_driver_stalls_total[5m]) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} blocks all requests for over 20 ms, {{ $value | humanize }} times a second"
          action: >-
            Check with `top` for a lack of processor time, and in the log of slow requests for very large multis, tree
            reads and recursive deletes.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/monitoring.md#logging

      - alert: QuorateSnapshotsFail
        expr: increase(quorate_snapshots_failed_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} failed to write a snapshot"
          action: >-
            The server's log output has the reason, and `df -h DATA_DIR` shows the most common one. Without snapshots,
            the transaction log and the time for a restart grow.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/trouble.md#a-full-disk

      - alert: QuorateDamagedFiles
        expr: increase(quorate_damaged_files_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} found its snapshot or its log damaged or missing"
          action: >-
            `quorate status` shows whether a new snapshot has replaced the file, which the server's log output names.
            Check the disk with `dmesg` and `smartctl`.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/disks.md#corrupt-data

      - alert: QuorateFilesNotRepaired
        expr: quorate_files_unrepaired == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "the damaged files of {{ $labels.instance }} are not repaired yet"
          action: >-
            Do not restart the server: its memory may be the only copy. Take a backup with `quorate backup FILE`, or if
            that fails, with `quorate export /`. Then make room on its disk, or mend what its log output names.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/disks.md#corrupt-data

      - alert: QuorateCannotJoin
        expr: quorate_failed_joins > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has failed to join its leader {{ $value }} times in a row"
          action: "`quorate status` and the server's log output have the cause, and say what to do."
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/trouble.md#a-server-cannot-join

      - alert: QuorateStateRepaired
        expr: increase(quorate_state_repairs_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} found its state wrong, and has dropped it"
          action: "Look for memory errors with `dmesg`, and replace the host if this happens again."
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/wrong-data.md#corrupt-memory

      - alert: QuorateStateWrong
        expr: quorate_state_unsound == 1 or quorate_state_differs == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "the state of {{ $labels.instance }} is damaged or differs from the leader's, and is not repaired"
          action: >-
            Clients may read wrong data. `quorate status` says what differs, and what to do. Keep all data directories.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/wrong-data.md#a-difference-that-stays

      - alert: QuorateInternalErrors
        expr: increase(quorate_replies_total{result="INTERNAL"}[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} had internal errors"
          action: "Report the errors in the server's log output as bugs, with the output of `quorate version`."
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/reference/errors.md

      - alert: QuoratePanics
        expr: increase(quorate_panics_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "requests to {{ $labels.instance }} have failed with a panic"
          action: >-
            The process goes on serving. Search its log for `panicked at`, and report that line as a bug, with the
            output of `quorate version`.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/trouble.md#a-panic

      - alert: QuorateConnectionsRefused
        expr: |
          increase(quorate_connections_refused_total[10m]) > 0
          or increase(quorate_gateway_connections_refused_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} rejects connections"
          action: >-
            `ss -tn` lists the connections with their addresses. Find the clients that open too many connections, or
            raise the limit: connections_max, or zookeeper_connections_per_address for the connections of one host.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/reference/limits.md#server

      - alert: QuorateShortOfMemory
        # A single burst leaves these ranges before the alert fires.
        expr: |
          max_over_time(quorate_pool_wait_seconds[2m]) >= 1
          or increase(quorate_pool_refused_total[2m]) > 0
          or sum without (cause) (increase(quorate_pool_closed_total{cause!="dead"}[2m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "clients of {{ $labels.instance }} wait for memory, or are closed to free it"
          action: >-
            `quorate status` shows who waits, who holds the memory, and who was closed. A separate gateway logs the
            clients that it closes. Check those clients, or give the process more memory.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/memory.md#a-shortage

      - alert: QuorateReadersTooSlow
        expr: rate(quorate_watches_lagged_total[10m]) > 1 or rate(quorate_outboxes_lost_total[10m]) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "clients of {{ $labels.instance }} read their events too slowly"
          action: >-
            Their watches are canceled and have to resume. `quorate sessions` lists the clients. Use fewer or faster
            watchers, or raise watch_bytes.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/reference/configuration.md#memory-disk-and-connections

      - alert: QuorateCertificateExpires
        # The metric is 0 if the expiry is unknown.
        expr: (quorate_certificate_expiry_timestamp_seconds > 0) - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: >-
            the certificate of the {{ $labels.door }} port of {{ $labels.instance }} {{ if gt $value 0.0 }}expires in
            {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}
          action: >-
            Replace the certificate files. The server loads new ones without a restart.
            `openssl x509 -noout -enddate -in FILE` shows the expiry of a certificate; the earliest in the chain counts.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/tls.md#replacing-certificates

      - alert: QuorateTakeoverLags
        expr: quorate_takeover_lag_seconds > 5 and quorate_takeover_phase == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} is {{ $value | humanizeDuration }} behind the ZooKeeper that it follows"
          action: >-
            `quorate takeover status` shows the reason. ZooKeeper's clients are not affected, but reads through the
            other APIs are this old.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/zookeeper/takeover.md#phases

      - alert: QuorateTakeoverLateWrites
        expr: increase(quorate_takeover_late_writes_total[15m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "ZooKeeper still accepts writes, although {{ $labels.job }} has taken over"
          action: >-
            A client connects to ZooKeeper directly, and Quorate lacks its writes: see `quorate takeover status`. Stop
            ZooKeeper, and give the client Quorate's address. The log of Quorate's leader names the session.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/zookeeper/takeover.md#phases

  - name: quorate-gateway
    rules:
      - alert: QuorateGatewayErrors
        # The resource `other` has the probes and the scrapes.
        expr: |
          sum by (job, instance) (rate(quorate_gateway_failures_total[5m]))
          / sum by (job, instance) (rate(quorate_gateway_requests_total{resource!="other"}[5m])) > 0.05
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the HTTP requests at {{ $labels.instance }} fail"
          action: >-
            `quorate status` shows whether the servers accept writes. For a separate gateway, run it on the gateway's
            host, with the gateway's --server.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/trouble.md#no-quorum

      - alert: QuorateGatewaySlow
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (
            rate(quorate_gateway_request_duration_seconds_bucket{resource!~"watch|lock-waits|sizes"}[5m])
          )) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "1 % of the HTTP requests at {{ $labels.instance }} take longer than {{ $value | humanizeDuration }}"
          action: >-
            `quorate members` shows whether a server lags. Compare with the commit and sync times of the servers that
            the gateway uses.
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/operating/trouble.md#a-follower-lags
