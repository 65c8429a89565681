rule_files: [alerts.yml]
evaluation_interval: 30s
tests:
- interval: 30s
  input_series:
  - {series: 'up{job="ds-router", instance="r:8400"}', values: '1x9 0x10'}
  - {series: 'ds_server_state{instance="r:8400", server="0"}', values: '2x140'}
  - {series: 'ds_server_state{instance="r:8400", server="1"}', values: '2x3 0x27 2x110'}
  - {series: 'ds_is_converged{instance="r:8400"}', values: '1x3 0x140'}
  - {series: 'ds_lost_total{instance="r:8400"}', values: '0x60 1x60'}
  - {series: 'ds_journal_failed{instance="r:8400"}', values: '0x9 1x10'}
  - {series: 'ds_faults_total{instance="r:8400", fault="ERR"}', values: '0+60x40'}
  - {series: 'ds_faults_total{instance="r:8400", fault="NOSERVER"}', values: '0x3 0+60x40'}
  - {series: 'ds_server_disk_used_ratio{instance="r:8400", server="2"}', values: '0.5x3 0.95x40'}
  - {series: 'ds_rotten_total{instance="r:8400"}', values: '0x3 1x40'}
  - {series: 'ds_sync_seconds_bucket{instance="s:8400", le="0.4096"}', values: '0x60'}
  - {series: 'ds_sync_seconds_bucket{instance="s:8400", le="0.8192"}', values: '0+10x60'}
  - {series: 'ds_sync_seconds_bucket{instance="s:8400", le="+Inf"}', values: '0+10x60'}
  - {series: 'ds_certificate_end_seconds{instance="r:8400"}', values: '0x3 1000x3 2000000x20'}
  - {series: 'ds_backup_time_seconds{instance="r:8400"}', values: '0x3 1000x3 0x3000'}
  - {series: 'ds_backup_time_seconds{instance="never:8400"}', values: '0x3000'}
  - {series: 'ds_leads{job="ds-router", instance="r:8400"}', values: '1x3 0x20'}
  - {series: 'ds_leads{job="ds-router", instance="q:8400"}', values: '0x3 1x9 0x10'}
  - {series: 'ds_router_lacks_entries{instance="q:8400", router="2"}', values: '5x3 -1x20'}
  alert_rule_test:
  - {eval_time: 5m, alertname: NoRouterLeads}
  - eval_time: 9m
    alertname: NoRouterLeads
    exp_alerts: [{exp_labels: {severity: page, job: ds-router}, exp_annotations: {summary: "No router leads: nobody is served"}}]
  - {eval_time: 3m, alertname: RouterAway}
  - eval_time: 6m
    alertname: RouterAway
    exp_alerts: [{exp_labels: {severity: ticket, instance: "q:8400", router: "2"}, exp_annotations: {summary: "Router 2 takes no part: the store can't lose another one"}}]
  - {eval_time: 26h, alertname: BackupLate}
  - eval_time: 27h
    alertname: BackupLate
    exp_alerts: [{exp_labels: {severity: ticket, instance: "r:8400"}, exp_annotations: {summary: "The latest backup is over a day old"}}]
  - {eval_time: 1m, alertname: CertificateEnds}
  - eval_time: 3m
    alertname: CertificateEnds
    exp_alerts: [{exp_labels: {severity: ticket, instance: "r:8400"}, exp_annotations: {summary: "The certificate for clients ends soon"}}]
  - {eval_time: 10m, alertname: CertificateEnds}
  - {eval_time: 4m, alertname: StoreDown}
  - eval_time: 6m
    alertname: StoreDown
    exp_alerts: [{exp_labels: {severity: page, job: ds-router, instance: "r:8400"}, exp_annotations: {summary: "r:8400 does not answer"}}]
  - {eval_time: 2m, alertname: ServerAway}
  - eval_time: 6m
    alertname: ServerAway
    exp_alerts: [{exp_labels: {severity: ticket, instance: "r:8400", server: "1"}, exp_annotations: {summary: "Server 1 is away: its keys have a copy less"}}]
  - {eval_time: 33m, alertname: NotConverged}
  - eval_time: 50m
    alertname: NotConverged
    exp_alerts: [{exp_labels: {severity: ticket, instance: "r:8400"}, exp_annotations: {summary: "Copies differ for half an hour, with all servers up"}}]
  - eval_time: 35m
    alertname: WriteLost
    exp_alerts: [{exp_labels: {severity: page, instance: "r:8400"}, exp_annotations: {summary: "No disk has an acknowledged write any more"}}]
  - eval_time: 6m
    alertname: JournalFailed
    exp_alerts: [{exp_labels: {severity: page, instance: "r:8400"}, exp_annotations: {summary: "The router's disk takes no writes"}}]
  - eval_time: 10m
    alertname: ErrorsToClients
    exp_alerts: [{exp_labels: {severity: page, fault: NOSERVER}, exp_annotations: {summary: "Clients get NOSERVER"}}]
  - eval_time: 10m
    alertname: NearlyFull
    exp_alerts: [{exp_labels: {severity: ticket, instance: "r:8400", server: "2"}, exp_annotations: {summary: "Server 2 is nearly full"}}]
  - eval_time: 20m
    alertname: SlowDisk
    exp_alerts: [{exp_labels: {severity: ticket, instance: "s:8400"}, exp_annotations: {summary: "The disk of s:8400 is slow"}}]
  - eval_time: 5m
    alertname: RottenRecords
    exp_alerts: [{exp_labels: {severity: ticket, instance: "r:8400"}, exp_annotations: {summary: "A disk gave back something else than was written"}}]
