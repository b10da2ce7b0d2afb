# Tests of the alerts that need hours or days. With the interval of rules.test.yaml, they would take minutes.
rule_files: [rules.yaml]
evaluation_interval: 10m

tests:
  # Disk a has little room. Disk b has more, but not for a day. Disk c shrinks as fast, but is still mostly free. Disk d
  # is mostly used, and stays so. On disk e, only the archive grows.
  - interval: 5m
    input_series:
      - { series: 'quorate_disk_available_bytes{job="quorate", instance="a"}', values: "90x72" }
      - { series: 'quorate_disk_capacity_bytes{job="quorate", instance="a"}', values: "1000x72" }
      - { series: 'quorate_disk_available_bytes{job="quorate", instance="b"}', values: "450-2x72" }
      - { series: 'quorate_disk_capacity_bytes{job="quorate", instance="b"}', values: "1000x72" }
      - { series: 'quorate_disk_available_bytes{job="quorate", instance="c"}', values: "600-2x72" }
      - { series: 'quorate_disk_capacity_bytes{job="quorate", instance="c"}', values: "1000x72" }
      - { series: 'quorate_disk_available_bytes{job="quorate", instance="d"}', values: "200x72" }
      - { series: 'quorate_disk_capacity_bytes{job="quorate", instance="d"}', values: "1000x72" }
      - { series: 'quorate_disk_available_bytes{job="quorate", instance="e"}', values: "450-3x72" }
      - { series: 'quorate_disk_archive_bytes{job="quorate", instance="e"}', values: "0+3x72" }
      - { series: 'quorate_disk_capacity_bytes{job="quorate", instance="e"}', values: "1000x72" }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 6h
        exp_samples:
          - { labels: '{alertname="QuorateDiskFilling", instance="a"}', value: 1 }
          - { labels: '{alertname="QuorateDiskFilling", instance="b"}', value: 1 }

  # Server a makes a backup after one hour, and forgets it in a restart. Server b makes the next one after 30 hours. The
  # ensemble `never` makes none, and the ensemble `retired` is no longer scraped.
  - interval: 1h
    input_series:
      - { series: 'quorate_backup_timestamp_seconds{job="quorate", instance="a"}', values: "0 3600 3600 0x30" }
      - { series: 'quorate_backup_timestamp_seconds{job="quorate", instance="b"}', values: "0x29 108000x3" }
      - { series: 'up{job="quorate", instance="a"}', values: "1x33" }
      - { series: 'quorate_backup_timestamp_seconds{job="never", instance="a"}', values: "0x33" }
      - { series: 'up{job="never", instance="a"}', values: "1x33" }
      - { series: 'quorate_backup_timestamp_seconds{job="retired", instance="a"}', values: "0 3600" }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 26h
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 28h
        exp_samples:
          - { labels: '{alertname="QuorateBackupOld", job="quorate"}', value: 1 }
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 31h

  # The only backup is forgotten in a restart, and is then older than any range in the rules.
  - interval: 1h
    input_series:
      - { series: 'quorate_backup_timestamp_seconds{job="quorate", instance="a"}', values: "0 3600 0x360" }
      - { series: 'up{job="quorate", instance="a"}', values: "1x362" }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 15d
        exp_samples:
          - { labels: '{alertname="QuorateBackupOld", job="quorate"}', value: 1 }
