#!/bin/sh
# Starts Redis. Sentinel records each failover in redis.conf, so FIRST_MASTER matters only at the first start.
set -eu

name=$(hostname)
if [ ! -e /data/redis.conf ] && [ "$name" != "$FIRST_MASTER" ]; then
	echo "replicaof $FIRST_MASTER 6379" >/data/redis.conf
fi
touch /data/redis.conf

# A master that is cut off from both replicas refuses writes after 5 s, which limits what a failover can lose.
exec redis-server /data/redis.conf --dir /data --appendonly yes --protected-mode no --replica-announce-ip "$name" \
	--min-replicas-to-write 1 --min-replicas-max-lag 5 --repl-diskless-sync-delay 0
