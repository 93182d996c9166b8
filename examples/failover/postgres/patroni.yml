# start.sh and compose.yaml add the names, the passwords and etcd's addresses.
scope: notes

restapi:
  listen: 0.0.0.0:8008

bootstrap:
  # These settings apply only to the first start. Change them later with patronictl edit-config.
  dcs:
    # The primary is replaced after this many seconds without a sign of life. Patroni accepts no less than 20.
    ttl: 20
    loop_wait: 2
    retry_timeout: 9
    # A commit waits until one of the two standbys has it, so that a failover loses no acknowledged row.
    synchronous_mode: quorum
    synchronous_mode_strict: true
    postgresql:
      use_pg_rewind: true
  initdb: [data-checksums, encoding: UTF8]
  post_bootstrap: sh /patroni/create-database.sh

postgresql:
  listen: 0.0.0.0:5432
  data_dir: /var/lib/postgresql/data/pgdata
  pgpass: /tmp/pgpass
  basebackup:
    checkpoint: fast
  authentication:
    superuser: {username: postgres}
    replication: {username: replicator}
  pg_hba:
    - local all all peer
    - host all all all scram-sha-256
    - host replication replicator all scram-sha-256
