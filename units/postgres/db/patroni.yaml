scope: pg
log: { format: '%(levelname)s: %(message)s' }
restapi: { listen: '*:8008', verify_client: required }
etcd3:
  protocol: https
  hosts: [1.pg-etcd.muster:8379, 2.pg-etcd.muster:8379, 3.pg-etcd.muster:8379]
# A primary that has lost its replicas confirms no write, so it needs no watchdog.
watchdog: { mode: 'off' }
bootstrap:
  initdb: [data-checksums, { locale: C.UTF-8 }]
  # These values are read only once. Later, use patronictl edit-config.
  dcs:
    ttl: 20
    loop_wait: 2
    retry_timeout: 9
    synchronous_mode: true
    synchronous_mode_strict: true
    # Only the synchronous replica can take over. It has all confirmed writes, however far it lags.
    maximum_lag_on_failover: 1000000000000000
    failsafe_mode: true
    # A replica takes over if PostgreSQL crashes and has not recovered after this time.
    primary_start_timeout: 20
    postgresql:
      use_pg_rewind: true
      remove_data_directory_on_rewind_failure: true
      parameters:
        wal_keep_size: 1GB
        max_slot_wal_keep_size: 4GB
        wal_sender_timeout: 15s
        wal_receiver_timeout: 15s
postgresql:
  listen: '*:8432'
  pgpass: /tmp/pgpass
  authentication:
    superuser: { username: postgres, sslmode: verify-ca }
    replication: { username: postgres, sslmode: verify-ca }
  parameters:
    unix_socket_directories: ''
    ssl: 'on'
    ssl_ca_file: ../credentials/pg-ca
    ssl_cert_file: ../credentials/pg-tls
    ssl_key_file: ../credentials/pg-tls
    # The sessions of a lost client end after half a minute, and release their locks.
    tcp_keepalives_idle: 15
    tcp_keepalives_interval: 5
    tcp_keepalives_count: 3
  pg_hba:
    - hostssl all,replication postgres all cert
    - hostssl all all all scram-sha-256
