# Alert rules for Prometheus: name this file under rule_files, and scrape every PD and every store in a job
# "rutile", as docs/operate/monitoring.md shows. Only the leading PD judges the cluster, hence max().
# With several clusters, add by (LABEL) to it.
groups:
  - name: rutile
    rules:
      # Always fires with fewer than three hosts; leave it out there.
      - alert: RutileNoHostMayFail
        expr: max(rutile_host_may_fail) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The loss of one host could stop the cluster
          description: "`rutile ctl status` says why, and what to do."
      - alert: RutileMajorityLost
        expr: max(rutile_host_findings{kind="majority"}) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: Keys cannot be read or written
          description: "`rutile ctl status` names the hosts to start."
      - alert: RutileNoPdLeads
        expr: absent(pd_server_info == 1)
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: No PD leads, so no transaction begins
          description: Start the hosts that are down, including etcd's hosts.
      - alert: RutileMemberDown
        expr: max(rutile_host_findings{kind=~"down|unready"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A store, a PD or an etcd member is out of service
          description: "`rutile ctl status` names it."
      - alert: RutileDiskTrouble
        expr: max(rutile_host_findings{kind="disk"}) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: A disk is full, nearly full, stalled or slow, or etcd nears its quota
          description: "`rutile ctl status` names it."
      - alert: RutileCertificateEnds
        expr: max(rutile_host_findings{kind="certificate"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A certificate has expired, or expires within 14 days
          description: "`rutile ctl status` names its host."
      - alert: RutileBackupLags
        expr: max(rutile_backup_lag_seconds) > 300 or max(rutile_host_findings{kind="backup"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The continuous backup lags or has stopped
          description: "`rutile ctl status` says why."
      # A saturated store keeps its turns short, so the lag of its event loop stays low.
      - alert: RutileStoreOverloaded
        expr: avg_over_time(nodejs_eventloop_utilization_ratio{job="rutile"}[5m]) > 0.85
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has more to do than one core allows"
          description: Add a host, or look for a hot range of keys on the dashboard.
