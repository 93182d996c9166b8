set -e
while [ ! -e /tmp/data/standby.signal ]; do
	rm -rf /tmp/data
	pg_basebackup --dbname 'host=db user=postgres connect_timeout=2' --pgdata /tmp/data --checkpoint fast --no-sync --write-recovery-conf || sleep 1
done
rm -f /tmp/data/postmaster.pid
exec postgres -D /tmp/data -h '*' -k /tmp -F -c shared_buffers=8MB -c wal_retrieve_retry_interval=500ms -c wal_receiver_timeout=5s
