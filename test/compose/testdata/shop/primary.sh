set -e
if [ ! -e /tmp/data/PG_VERSION ]; then
	initdb --no-sync --username postgres --auth trust /tmp/data
	# samenet matches only clients whose own address on the network arrives.
	printf 'host %s all samenet trust\n' all replication >>/tmp/data/pg_hba.conf
fi
rm -f /tmp/data/postmaster.pid
exec postgres -D /tmp/data -h '*' -k /tmp -F -c shared_buffers=8MB -c wal_keep_size=64MB
