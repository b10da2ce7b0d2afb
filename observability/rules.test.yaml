# Tests of the alerts, with a healthy ensemble and with typical failures.
rule_files: [rules.yaml]
evaluation_interval: 15s

tests:
  # Three healthy servers under load.
  - interval: 15s
    input_series:
      - { series: 'up{job="quorate", instance="a"}', values: "1x80" }
      - { series: 'up{job="quorate", instance="b"}', values: "1x80" }
      - { series: 'up{job="quorate", instance="c"}', values: "1x80" }
      - { series: 'quorate_serving{job="quorate", instance="a"}', values: "1x80" }
      - { series: 'quorate_serving{job="quorate", instance="b"}', values: "1x80" }
      - { series: 'quorate_serving{job="quorate", instance="c"}', values: "1x80" }
      - { series: 'quorate_role{job="quorate", instance="a", role="leading"}', values: "1x80" }
      - { series: 'quorate_role{job="quorate", instance="b", role="following"}', values: "1x80" }
      - { series: 'quorate_role{job="quorate", instance="c", role="following"}', values: "1x80" }
      - { series: 'quorate_voters{job="quorate", instance="a"}', values: "3x80" }
      - { series: 'quorate_elections_total{job="quorate", instance="a"}', values: "1x80" }
      - { series: 'quorate_elections_total{job="quorate", instance="b"}', values: "1x80" }
      - { series: 'quorate_elections_total{job="quorate", instance="c"}', values: "1x80" }
      - { series: 'quorate_applied_zxid{job="quorate", instance="a"}', values: "4295087296+60000x80" }
      - { series: 'quorate_applied_zxid{job="quorate", instance="b"}', values: "4294967296+60000x80" }
      - { series: 'quorate_applied_zxid{job="quorate", instance="c"}', values: "4294967200+60000x80" }
      - { series: 'quorate_learner_lag_seconds{job="quorate", instance="a", server="2"}', values: "0 9 0.1x78" }
      - { series: 'quorate_disk_full{job="quorate", instance="a"}', values: "0x80" }
      - { series: 'quorate_unusable_files{job="quorate", instance="a"}', values: "0x80" }
      - { series: 'quorate_auth_file_info{job="quorate", instance="a", hash="0123abcd"}', values: "1x80" }
      - { series: 'quorate_auth_file_info{job="quorate", instance="b", hash="0123abcd"}', values: "1x80" }
      - series: 'quorate_log_sync_duration_seconds_bucket{job="quorate", instance="a", le="0.0032"}'
        values: "0+100x80"
      - series: 'quorate_log_sync_duration_seconds_bucket{job="quorate", instance="a", le="+Inf"}'
        values: "0+100x80"
      - series: 'quorate_gateway_requests_total{job="quorate", instance="a", resource="znodes", status="2xx"}'
        values: "0+100x80"
      - series: 'quorate_gateway_requests_total{job="quorate", instance="a", resource="znodes", status="5xx"}'
        values: "0+12x80"
      # The others exceed a quota.
      - { series: 'quorate_gateway_failures_total{job="quorate", instance="a"}', values: "0+1x80" }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 20m }

  # The leader fails and another server takes over, which raises no QuorateNoLeader. Then a second server fails, and the
  # ensemble has no leader.
  - interval: 15s
    input_series:
      - { series: 'up{job="quorate", instance="a"}', values: "1x10 0x70" }
      - { series: 'up{job="quorate", instance="b"}', values: "1x80" }
      - { series: 'up{job="quorate", instance="c"}', values: "1x40 0x40" }
      - { series: 'quorate_serving{job="quorate", instance="a"}', values: "1x10 stale" }
      - { series: 'quorate_serving{job="quorate", instance="b"}', values: "1x40 0x40" }
      - { series: 'quorate_serving{job="quorate", instance="c"}', values: "1x40 stale" }
      - { series: 'quorate_role{job="quorate", instance="a", role="leading"}', values: "1x10 stale" }
      - { series: 'quorate_role{job="quorate", instance="b", role="leading"}', values: "0x10 1x30 0x40" }
      - { series: 'quorate_role{job="quorate", instance="b", role="following"}', values: "1x10 0x70" }
      - { series: 'quorate_role{job="quorate", instance="c", role="following"}', values: "1x40 stale" }
      - { series: 'quorate_voters{job="quorate", instance="b"}', values: "3x80" }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 3m
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples:
          - { labels: '{alertname="QuorateOneFailureFromOutage"}', value: 1 }
          - { labels: '{alertname="QuorateServerDown", instance="a"}', value: 1 }
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="QuorateNoLeader"}', value: 1 }
          - { labels: '{alertname="QuorateServerDown", instance="a"}', value: 1 }
          - { labels: '{alertname="QuorateServerDown", instance="c"}', value: 1 }

  # No server can be scraped: all are down, or the token of Prometheus has expired. The job `quorate` keeps its scrape
  # targets, the job `pods` loses them.
  - interval: 15s
    input_series:
      - { series: 'up{job="quorate", instance="a"}', values: "1x20 0x400 stale" }
      - { series: 'up{job="quorate", instance="b"}', values: "1x20 0x400 stale" }
      - { series: 'up{job="quorate", instance="c"}', values: "1x20 0x400 stale" }
      - { series: 'quorate_serving{job="quorate", instance="a"}', values: "1x20 stale" }
      - { series: 'quorate_serving{job="quorate", instance="b"}', values: "1x20 stale" }
      - { series: 'quorate_serving{job="quorate", instance="c"}', values: "1x20 stale" }
      - { series: 'quorate_role{job="quorate", instance="a", role="leading"}', values: "1x20 stale" }
      - { series: 'quorate_voters{job="quorate", instance="a"}', values: "3x20 stale" }
      # The scrape targets of pods disappear with the pods.
      - { series: 'up{job="pods", instance="a"}', values: "1x20 stale" }
      - { series: 'quorate_serving{job="pods", instance="a"}', values: "1x20 stale" }
      - { series: 'quorate_role{job="pods", instance="a", role="leading"}', values: "1x20 stale" }
      # Other jobs are not ensembles.
      - { series: 'up{job="node", instance="a"}', values: "1x500" }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="QuorateNoMetrics", alertstate="firing"})
        eval_time: 5m
      - expr: count by (job) (ALERTS{alertname="QuorateNoMetrics", alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - { labels: '{job="pods"}', value: 1 }
          - { labels: '{job="quorate"}', value: 1 }
      - expr: count by (job) (ALERTS{alertname="QuorateNoMetrics", alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - { labels: '{job="quorate"}', value: 1 }
      # Nothing says that the ensemble has no leader.
      - expr: count by (alertname) (ALERTS{alertname=~"QuorateNoLeader|QuorateOneFailureFromOutage"})
        eval_time: 10m

  # Only one follower can be scraped. It serves, so there is a leader.
  - interval: 15s
    input_series:
      - { series: 'up{job="quorate", instance="a"}', values: "0x80" }
      - { series: 'up{job="quorate", instance="b"}', values: "1x80" }
      - { series: 'up{job="quorate", instance="c"}', values: "0x80" }
      - { series: 'quorate_serving{job="quorate", instance="b"}', values: "1x80" }
      - { series: 'quorate_role{job="quorate", instance="b", role="following"}', values: "1x80" }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="QuorateServerDown"}', value: 2 }

  # Three voters and two observers. The observers are down, which does not endanger the quorum.
  - interval: 15s
    input_series:
      - { series: 'up{job="quorate", instance="a"}', values: "1x80" }
      - { series: 'up{job="quorate", instance="b"}', values: "1x80" }
      - { series: 'up{job="quorate", instance="c"}', values: "1x80" }
      - { series: 'up{job="quorate", instance="d"}', values: "0x80" }
      - { series: 'up{job="quorate", instance="e"}', values: "0x80" }
      - { series: 'quorate_serving{job="quorate", instance="a"}', values: "1x80" }
      - { series: 'quorate_serving{job="quorate", instance="b"}', values: "1x80" }
      - { series: 'quorate_serving{job="quorate", instance="c"}', values: "1x80" }
      - { series: 'quorate_role{job="quorate", instance="a", role="leading"}', values: "1x80" }
      - { series: 'quorate_role{job="quorate", instance="b", role="following"}', values: "1x80" }
      - { series: 'quorate_role{job="quorate", instance="c", role="following"}', values: "1x80" }
      - { series: 'quorate_voters{job="quorate", instance="a"}', values: "3x80" }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="QuorateServerDown"}', value: 2 }

  # One of the three voters is down, and both observers are up. The ensemble does not survive the failure of another
  # voter.
  - interval: 15s
    input_series:
      - { series: 'up{job="quorate", instance="a"}', values: "1x80" }
      - { series: 'up{job="quorate", instance="b"}', values: "1x80" }
      - { series: 'up{job="quorate", instance="c"}', values: "0x80" }
      - { series: 'up{job="quorate", instance="d"}', values: "1x80" }
      - { series: 'up{job="quorate", instance="e"}', values: "1x80" }
      - { series: 'quorate_serving{job="quorate", instance="a"}', values: "1x80" }
      - { series: 'quorate_serving{job="quorate", instance="b"}', values: "1x80" }
      - { series: 'quorate_serving{job="quorate", instance="d"}', values: "1x80" }
      - { series: 'quorate_serving{job="quorate", instance="e"}', values: "1x80" }
      - { series: 'quorate_role{job="quorate", instance="a", role="leading"}', values: "1x80" }
      - { series: 'quorate_role{job="quorate", instance="b", role="following"}', values: "1x80" }
      - { series: 'quorate_role{job="quorate", instance="d", role="observing"}', values: "1x80" }
      - { series: 'quorate_role{job="quorate", instance="e", role="observing"}', values: "1x80" }
      - { series: 'quorate_voters{job="quorate", instance="a"}', values: "3x80" }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="QuorateOneFailureFromOutage"}', value: 1 }
          - { labels: '{alertname="QuorateServerDown"}', value: 1 }

  # No scrape has ever succeeded. For the metrics of tenants, that is no emergency.
  - interval: 15s
    input_series:
      - { series: 'up{job="quorate", instance="a"}', values: "0x20" }
      - { series: 'up{job="quorate-tenants", instance="a"}', values: "0x20" }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="QuorateNoMetrics", job="quorate"}', value: 1 }
          - { labels: '{alertname="QuorateServerDown", job="quorate"}', value: 1 }
          - { labels: '{alertname="QuorateServerDown", job="quorate-tenants"}', value: 1 }

  # An ensemble is known by its metrics, too, and not only by its name.
  - interval: 15s
    input_series:
      - { series: 'up{job="locks", instance="a"}', values: "0x8" }
      - { series: 'quorate_serving{job="locks", instance="b"}', values: "1x8" }
      - { series: 'up{job="node", instance="a"}', values: "0x8" }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="QuorateServerDown", job="locks"}', value: 1 }

  # Server b is cut off from the others, and its probes fail.
  - interval: 15s
    input_series:
      - { series: 'quorate_serving{job="quorate", instance="a"}', values: "1x40" }
      - { series: 'quorate_serving{job="quorate", instance="b"}', values: "0x40" }
      - series: 'quorate_gateway_requests_total{job="quorate", instance="b", resource="other", status="5xx"}'
        values: "0+3x40"
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="QuorateNotServing", instance="b"}', value: 1 }

  # The disk of the only server is full. The server still leads.
  - interval: 15s
    input_series:
      - { series: 'quorate_serving{job="quorate", instance="a"}', values: "0x80" }
      - { series: 'quorate_role{job="quorate", instance="a", role="leading"}', values: "1x80" }
      - { series: 'quorate_disk_full{job="quorate", instance="a"}', values: "1x80" }
      - { series: 'quorate_disk_available_bytes{job="quorate", instance="a"}', values: "0x80" }
      - { series: 'quorate_disk_capacity_bytes{job="quorate", instance="a"}', values: "1000x80" }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="QuorateDiskFull", instance="a"}', value: 1 }

  # All problems of the other alerts at the same time, most of them on server b.
  - interval: 15s
    input_series:
      - { series: 'quorate_learner_lag_seconds{job="quorate", instance="a", server="2"}', values: "0+15x80" }
      - { series: 'quorate_disk_full{job="quorate", instance="b"}', values: "1x80" }
      - { series: 'quorate_takeover_phase{job="quorate", instance="a"}', values: "1x80" }
      - { series: 'quorate_takeover_lag_seconds{job="quorate", instance="a"}', values: "0+15x80" }
      - { series: 'quorate_takeover_late_writes_total{job="quorate", instance="b"}', values: "0x70 1x10" }
      - { series: 'quorate_disk_sync_seconds{job="quorate", instance="a"}', values: "4x80" }
      - { series: 'quorate_disk_sync_seconds{job="quorate", instance="b"}', values: "0x20 0+15x60" }
      - { series: 'quorate_state_memory_bytes{job="quorate", instance="a"}', values: "5000x80" }
      - { series: 'quorate_state_memory_limit_bytes{job="quorate", instance="a"}', values: "0x80" }
      - { series: 'quorate_state_memory_bytes{job="quorate", instance="b"}', values: "950x80" }
      - { series: 'quorate_state_memory_limit_bytes{job="quorate", instance="b"}', values: "1000x80" }
      - { series: 'quorate_elections_total{job="quorate", instance="b"}', values: "0+1x80" }
      - { series: 'quorate_log_sync_duration_seconds_bucket{job="quorate", instance="b", le="0.1"}', values: "0+90x80" }
      - series: 'quorate_log_sync_duration_seconds_bucket{job="quorate", instance="b", le="0.2"}'
        values: "0+100x80"
      - series: 'quorate_log_sync_duration_seconds_bucket{job="quorate", instance="b", le="+Inf"}'
        values: "0+100x80"
      - { series: 'quorate_commit_duration_seconds_bucket{job="quorate", instance="b", le="0.5"}', values: "0+90x80" }
      - { series: 'quorate_commit_duration_seconds_bucket{job="quorate", instance="b", le="1"}', values: "0+100x80" }
      - { series: 'quorate_commit_duration_seconds_bucket{job="quorate", instance="b", le="+Inf"}', values: "0+100x80" }
      - { series: 'quorate_driver_stalls_total{job="quorate", instance="b"}', values: "0+30x80" }
      - { series: 'quorate_snapshots_failed_total{job="quorate", instance="b"}', values: "0x70 1x10" }
      - { series: 'quorate_files_unrepaired{job="quorate", instance="b"}', values: "0x60 1x20" }
      - { series: 'quorate_failed_joins{job="quorate", instance="b"}', values: "0x60 3+3x20" }
      - { series: 'quorate_damaged_files_total{job="quorate", instance="b"}', values: "0x70 1x10" }
      - { series: 'quorate_replies_total{job="quorate", instance="b", result="INTERNAL"}', values: "0x70 1x10" }
      - { series: 'quorate_panics_total{job="quorate", instance="b"}', values: "0x70 1x10" }
      - { series: 'quorate_replies_total{job="quorate", instance="b", result="NO_NODE"}', values: "0+100x80" }
      - { series: 'quorate_gateway_connections_refused_total{job="quorate", instance="b"}', values: "0+1x80" }
      - { series: 'quorate_watches_lagged_total{job="quorate", instance="b"}', values: "0+30x80" }
      # Times are in seconds, and the test starts at 0: one certificate expires after 11 days, the other after 20 days.
      - series: 'quorate_certificate_expiry_timestamp_seconds{job="quorate", instance="a", door="grpc"}'
        values: "1728000x80"
      - series: 'quorate_certificate_expiry_timestamp_seconds{job="quorate", instance="b", door="grpc"}'
        values: "950400x80"
      - { series: 'quorate_build_info{job="quorate", instance="a", version="0.1.3", commit="5eed"}', values: "1x80" }
      - { series: 'quorate_build_info{job="quorate", instance="b", version="0.1.3", commit="c0de"}', values: "1x80" }
      - { series: 'quorate_auth_file_info{job="quorate", instance="a", hash="0123abcd"}', values: "1x80" }
      - { series: 'quorate_auth_file_info{job="quorate", instance="b", hash="none"}', values: "1x80" }
      - { series: 'quorate_unusable_files{job="quorate", instance="a"}', values: "1x80" }
      # The tenant `bank` has no limit of znodes.
      - { series: 'quorate_tenant_znodes{job="quorate", instance="a", tenant="bank"}', values: "95x80" }
      - { series: 'quorate_tenant_znodes{job="quorate", instance="a", tenant="shop"}', values: "5x80" }
      - { series: 'quorate_tenant_znodes_limit{job="quorate", instance="a", tenant="shop"}', values: "100x80" }
      - { series: 'quorate_tenant_data_bytes{job="quorate", instance="a", tenant="shop"}', values: "95x80" }
      - { series: 'quorate_tenant_data_limit_bytes{job="quorate", instance="a", tenant="shop"}', values: "100x80" }
    promql_expr_test:
      # Checks only the names of the alerts.
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="QuorateAuthFilesDiffer"}', value: 1 }
          - { labels: '{alertname="QuorateFileUnusable"}', value: 1 }
          - { labels: '{alertname="QuorateBehind"}', value: 1 }
          - { labels: '{alertname="QuorateCertificateExpires"}', value: 1 }
          - { labels: '{alertname="QuorateConnectionsRefused"}', value: 1 }
          - { labels: '{alertname="QuorateDamagedFiles"}', value: 1 }
          - { labels: '{alertname="QuorateFilesNotRepaired"}', value: 1 }
          - { labels: '{alertname="QuorateCannotJoin"}', value: 1 }
          - { labels: '{alertname="QuorateDiskFull"}', value: 1 }
          - { labels: '{alertname="QuorateDiskHangs"}', value: 1 }
          - { labels: '{alertname="QuorateElections"}', value: 1 }
          - { labels: '{alertname="QuorateInternalErrors"}', value: 1 }
          - { labels: '{alertname="QuorateMemoryLimit"}', value: 1 }
          - { labels: '{alertname="QuoratePanics"}', value: 1 }
          - { labels: '{alertname="QuorateReadersTooSlow"}', value: 1 }
          - { labels: '{alertname="QuorateSlowCommits"}', value: 1 }
          - { labels: '{alertname="QuorateSlowDisk"}', value: 1 }
          - { labels: '{alertname="QuorateSnapshotsFail"}', value: 1 }
          - { labels: '{alertname="QuorateStalls"}', value: 1 }
          - { labels: '{alertname="QuorateTakeoverLags"}', value: 1 }
          - { labels: '{alertname="QuorateTakeoverLateWrites"}', value: 1 }
          - { labels: '{alertname="QuorateTenantNearLimit"}', value: 1 }
      - expr: count by (alertname) (ALERTS{alertstate="pending"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="QuorateVersionsDiffer"}', value: 1 }

  # Half of the requests of gateway `g` fail and take over 1 s. The watches and waits of gateway `w` may take any time.
  - interval: 15s
    input_series:
      - series: 'quorate_gateway_requests_total{job="gw", instance="g", resource="znodes", status="2xx"}'
        values: "0+50x80"
      - series: 'quorate_gateway_requests_total{job="gw", instance="g", resource="znodes", status="5xx"}'
        values: "0+50x80"
      - { series: 'quorate_gateway_failures_total{job="gw", instance="g"}', values: "0+50x80" }
      - series: 'quorate_gateway_request_duration_seconds_bucket{job="gw", instance="g", resource="znodes", le="1"}'
        values: "0+50x80"
      - series: 'quorate_gateway_request_duration_seconds_bucket{job="gw", instance="g", resource="znodes", le="5"}'
        values: "0+100x80"
      - series: 'quorate_gateway_request_duration_seconds_bucket{job="gw", instance="g", resource="znodes", le="+Inf"}'
        values: "0+100x80"
      - series: 'quorate_gateway_request_duration_seconds_bucket{job="gw", instance="w", resource="watch", le="1"}'
        values: "0x80"
      - series: 'quorate_gateway_request_duration_seconds_bucket{job="gw", instance="w", resource="watch", le="5"}'
        values: "0+100x80"
      - series: 'quorate_gateway_request_duration_seconds_bucket{job="gw", instance="w", resource="watch", le="+Inf"}'
        values: "0+100x80"
      - series: 'quorate_gateway_request_duration_seconds_bucket{job="gw", instance="w", resource="lock-waits", le="1"}'
        values: "0x80"
      - series: 'quorate_gateway_request_duration_seconds_bucket{job="gw", instance="w", resource="lock-waits", le="5"}'
        values: "0+100x80"
      - series: 'quorate_gateway_request_duration_seconds_bucket{job="gw", instance="w", resource="lock-waits", le="+Inf"}'
        values: "0+100x80"
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="QuorateGatewayErrors", instance="g"}', value: 1 }
          - { labels: '{alertname="QuorateGatewaySlow", instance="g"}', value: 1 }

  # Servers a and b and gateway g stay short of memory. Server c has short waits, one burst, and clients that vanish.
  - interval: 15s
    input_series:
      - { series: 'quorate_pool_wait_seconds{job="quorate", instance="a"}', values: "3x40" }
      - { series: 'quorate_pool_refused_total{job="quorate", instance="b"}', values: "0+1x40" }
      - { series: 'quorate_pool_closed_total{job="gw", instance="g", cause="stalled"}', values: "0+1x40" }
      - { series: 'quorate_pool_wait_seconds{job="quorate", instance="c"}', values: "0.25x40" }
      - { series: 'quorate_pool_closed_total{job="quorate", instance="c", cause="stalled"}', values: "0x28 50x11" }
      - { series: 'quorate_pool_closed_total{job="quorate", instance="c", cause="dead"}', values: "0+1x40" }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="QuorateShortOfMemory", instance="a"}', value: 1 }
          - { labels: '{alertname="QuorateShortOfMemory", instance="b"}', value: 1 }
          - { labels: '{alertname="QuorateShortOfMemory", instance="g"}', value: 1 }

  # The clock of server a is right, that of server b two minutes ahead.
  - interval: 15s
    input_series:
      - { series: 'quorate_time_seconds{job="quorate", instance="a"}', values: "0+15x40" }
      - { series: 'quorate_time_seconds{job="quorate", instance="b"}', values: "120+15x40" }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="QuorateClockWrong", instance="b"}', value: 1 }

  # The keys are rotated within 10 minutes. Later, b keeps an old key, its file lacks a voter, a token of its clients
  # comes near its end, and a meets a second ensemble.
  - interval: 5m
    input_series:
      - { series: 'quorate_token_keys_info{job="quorate", instance="a", hash="new"}', values: "1x30" }
      - { series: 'quorate_token_keys_info{job="quorate", instance="b", hash="old"}', values: "1 1 stale _ 1x26" }
      - { series: 'quorate_token_keys_info{job="quorate", instance="b", hash="new"}', values: "_ _ 1 1 stale" }
      - { series: 'quorate_unlisted_voters{job="quorate", instance="b"}', values: "1x30" }
      - { series: 'quorate_token_expiry_timestamp_seconds{job="quorate", instance="b"}', values: "1213200x30" }
      - { series: 'quorate_tokens_expiring{job="quorate", instance="b"}', values: "0x12 1x17" }
      - { series: 'quorate_foreign_outsiders{job="quorate", instance="a"}', values: "0x10 2x19" }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 30m
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - { labels: '{alertname="QuorateTokenKeysDiffer"}', value: 1 }
          - { labels: '{alertname="QuorateTokenExpires"}', value: 1 }
          - { labels: '{alertname="QuorateTwoEnsembles"}', value: 1 }
          - { labels: '{alertname="QuorateVotersUnlisted", instance="b"}', value: 1 }

  # Server a repairs itself, while b differs from it for a moment. Then the state of c stays damaged, that of d stays
  # different, and two servers see a stray disk.
  - interval: 1m
    input_series:
      - { series: 'quorate_state_repairs_total{job="quorate", instance="a"}', values: "0 0 1x8" }
      - { series: 'quorate_state_differs{job="quorate", instance="b"}', values: "0 1 0x8" }
      - { series: 'quorate_state_unsound{job="quorate", instance="c"}', values: "0x4 1x5" }
      - { series: 'quorate_state_differs{job="quorate", instance="d"}', values: "0x4 1x5" }
      - { series: 'quorate_foreign_members{job="quorate", instance="a"}', values: "0x4 1x5" }
      - { series: 'quorate_foreign_members{job="quorate", instance="b"}', values: "0x4 1x5" }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1m
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="QuorateStateRepaired", instance="a"}', value: 1 }
          - { labels: '{alertname="QuorateStateWrong", instance="c"}', value: 1 }
          - { labels: '{alertname="QuorateStateWrong", instance="d"}', value: 1 }
          - { labels: '{alertname="QuorateForeignMember"}', value: 1 }
