scope: pg
log: { format: '%(levelname)s: %(message)s' }
# pg-primary.service asks for the role without a key. Every change still needs the key.
restapi: { verify_client: optional }
etcd3: { protocol: https }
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
    # libpq refuses SCRAM if a proxy adds the TLS. These passwords are still stored as hashes.
    - hostssl all /_url$ all password
    - hostssl all all all scram-sha-256
