# Alerts for Prometheus. `page` is to wake somebody, `ticket` can wait for the morning.
# Test: promtool test rules alerts_test.yml
groups:
- name: distributedstorage
  rules:
  - alert: StoreDown
    expr: up{job=~"ds-.*"} == 0
    for: 30s
    labels: {severity: page}
    annotations: {summary: "{{ $labels.instance }} does not answer"}
  - alert: NoRouterLeads # of three
    expr: max by (job) (ds_leads) == 0
    for: 30s
    labels: {severity: page}
    annotations: {summary: "No router leads: nobody is served"}
  - alert: WriteLost
    expr: increase(ds_lost_total[1h]) > 0 or increase(ds_clean_lost_total[1h]) > 0
    labels: {severity: page}
    annotations: {summary: "No disk has an acknowledged write any more"}
  - alert: JournalFailed
    expr: ds_journal_failed == 1
    for: 10s
    labels: {severity: page}
    annotations: {summary: "The router's disk takes no writes"}
  - alert: ErrorsToClients
    expr: sum by (fault) (rate(ds_faults_total{fault!~"ERR|WRONGTYPE|NOAUTH|WRONGPASS"}[5m])) > 0.1
    for: 2m
    labels: {severity: page}
    annotations: {summary: "Clients get {{ $labels.fault }}"}
  - alert: ServerAway
    expr: ds_server_state == 0
    for: 2m
    labels: {severity: ticket}
    annotations: {summary: "Server {{ $labels.server }} is away: its keys have a copy less"}
  - alert: RouterAway
    expr: ds_router_lacks_entries < 0
    for: 2m
    labels: {severity: ticket}
    annotations: {summary: "Router {{ $labels.router }} takes no part: the store can't lose another one"}
  - alert: NotConverged
    expr: ds_is_converged == 0 and on () min(ds_server_state) > 0
    for: 30m
    labels: {severity: ticket}
    annotations: {summary: "Copies differ for half an hour, with all servers up"}
  - alert: NearlyFull
    expr: ds_server_disk_used_ratio > 0.9 or ds_server_memory_used_ratio > 0.9
    for: 5m
    labels: {severity: ticket}
    annotations: {summary: "Server {{ $labels.server }} is nearly full"}
  - alert: SlowDisk
    expr: histogram_quantile(0.99, rate(ds_sync_seconds_bucket[5m])) > 0.5 or histogram_quantile(0.99, rate(ds_journal_sync_seconds_bucket[5m])) > 0.5
    for: 10m
    labels: {severity: ticket}
    annotations: {summary: "The disk of {{ $labels.instance }} is slow"}
  - alert: RottenRecords
    expr: increase(ds_rotten_total[1d]) > 0 or increase(ds_rotten_rows_total[1d]) > 0
    labels: {severity: ticket}
    annotations: {summary: "A disk gave back something else than was written"}
  - alert: CertificateEnds
    expr: ds_certificate_end_seconds > 0 and ds_certificate_end_seconds - time() < 14 * 86400
    labels: {severity: ticket}
    annotations: {summary: "The certificate for clients ends soon"}
  - alert: BackupLate # for who has made one in two weeks: a router that restarts has forgotten it
    expr: time() - (max_over_time(ds_backup_time_seconds[2w]) > 0) > 26 * 3600
    labels: {severity: ticket}
    annotations: {summary: "The latest backup is over a day old"}
