# These alert rules for Prometheus expect that the job "muster" scrapes every machine of one cluster.
groups:
  - name: muster
    rules:
      - alert: MusterDown
        expr: up{job="muster"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: musterd does not answer
      - alert: MusterStoreUntrusted
        expr: muster_registry_store_trusted == 0
        labels: { severity: critical }
        annotations:
          summary: musterd waits until you accept its etcd
      - alert: MusterMachineUnregistered
        expr: muster_machine_registered == 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: the machine has no lease, so others take over its units
      - alert: MusterEtcdSilent
        expr: muster_registry_contact_seconds == 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: etcd does not answer this machine
      - alert: MusterUnitsWithoutStore
        expr: muster_agent_units_without_store > 0
        labels: { severity: warning }
        annotations:
          summary: units started without etcd and may run twice
      - alert: MusterHostsFileProblem
        expr: muster_hosts_file_problem > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: names are missing or stale on this machine
      - alert: MusterNoLeader
        expr: sum(muster_scheduler_leading) != 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: the cluster does not have exactly one leader
      - alert: MusterUnitsPending
        expr: muster_scheduler_unplaced_units > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: units are pending; see musterctl explain
      - alert: MusterUpdateStopped
        expr: muster_scheduler_reboot_problems > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: an OS update waits for you
      - alert: MusterBrakeOn
        expr: muster_scheduler_brake > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: failover is paused, and the units of machines that are down wait for you
      - alert: MusterUnitsUnhealthy
        expr: muster_agent_units_unhealthy > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: units fail their check
      - alert: MusterUnitsFlapping
        expr: muster_agent_units_flapping > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: units crash again and again
      - alert: MusterUnitsFailed
        expr: muster_agent_units{active_state="failed"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: units have failed
      - alert: MusterPassesFailing
        expr: increase(muster_loop_passes_total{result="failed"}[5m]) > 10
        labels: { severity: warning }
        annotations:
          summary: a loop of musterd fails, and its log says why
      - alert: MusterSystemdSilent
        expr: muster_systemd_connected == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: D-Bus or systemd does not answer
      - alert: MusterLeaseLost
        expr: increase(muster_machine_lease_renewals_total{result="gone"}[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: the machine was cut off
      - alert: MusterRestarting
        expr: changes(process_start_time_seconds{job="muster"}[1h]) > 2
        labels: { severity: warning }
        annotations:
          summary: musterd restarts again and again
      - alert: MusterReloadRefused
        expr: muster_config_last_reload_successful == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: a reload was refused
      - alert: MusterUnitOutOfMemory
        expr: increase(muster_unit_oom_kills_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: the kernel has killed a process of {{ $labels.unit }}
      - alert: MusterCause
        expr: max by (job, code) (muster_causes) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: musterctl status shows the cause {{ $labels.code }}
  - name: muster-servers
    rules:
      - alert: MusterServerDown
        expr: muster_server_member_up == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: a server is down for longer than a reboot takes
      - alert: MusterNoMajority
        expr: muster_server_voters_spare < 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: etcd has no majority
      - alert: MusterDatabaseFull
        expr: muster_server_database_bytes / muster_server_database_quota_bytes > 0.8
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: etcd will soon take no writes
      - alert: MusterDiskLow
        expr: muster_server_disk_free_bytes < 4 * muster_server_database_bytes + 128 * 2^20
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: there is no room for backups
      - alert: MusterCertificateExpiring
        expr: muster_server_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        labels: { severity: warning }
        annotations:
          summary: a certificate is not renewed
      - alert: MusterBackupFailing
        expr: muster_server_backup_failing > 0
        labels: { severity: warning }
        annotations:
          summary: an automatic backup has failed
      - alert: MusterBackupOld
        expr: time() - muster_server_backup_timestamp_seconds > 3 * 3600
        labels: { severity: warning }
        annotations:
          summary: the automatic backups have paused
      - alert: MusterAddressLost
        expr: muster_server_address_lost > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: a server has another address
      - alert: MusterMaintenanceWaits
        expr: muster_server_maintenance_due > 0
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: maintenance of etcd waits
  - name: muster-routes
    rules:
      - alert: MusterRouteDown
        expr: muster_route_copies_up == 0 and muster_route_copies_wanted > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: no copy of a route is up
      - alert: MusterRouteWithoutProxy
        expr: muster_route_proxies == 0 and muster_route_copies_wanted > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: no proxy is up and current
      - alert: MusterRouteCertificateMissing
        expr: muster_route_certificate_missing > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: a host is not served with HTTPS
      - alert: MusterRouteCertificateExpiring
        expr: muster_route_certificate_expiring > 0
        labels: { severity: warning }
        annotations:
          summary: a certificate is not renewed
