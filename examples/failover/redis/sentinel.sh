#!/bin/sh
# Starts Sentinel, which keeps its state in sentinel.conf. Two of the three Sentinels must agree on a failover.
set -eu

[ -e /data/sentinel.conf ] || cat >/data/sentinel.conf <<END
sentinel resolve-hostnames yes
sentinel announce-hostnames yes
sentinel announce-ip $(hostname)
sentinel monitor notes $FIRST_MASTER 6379 2
sentinel down-after-milliseconds notes 5000
sentinel failover-timeout notes 10000
END

exec redis-server /data/sentinel.conf --sentinel
