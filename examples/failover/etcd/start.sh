#!/bin/sh
# Starts etcd under this replica's lasting name. On a replaced host, it first replaces the member that has lost its data.
set -eu

name=$(hostname)
peer_url=http://$name:2380
client_url=http://$name:2379
endpoints=$(echo "$ETCD_INITIAL_CLUSTER" | sed 's/[^,=]*=//g; s/:2380/:2379/g')
state=new

# The list needs quorum, so it fails while the cluster is first being created.
if [ ! -d /data/etcd/member ] && members=$(etcdctl --endpoints "$endpoints" member list); then
	state=existing

	# Only a member that has run before has a client URL.
	old_id=$(echo "$members" | grep -F "$client_url" | cut -d , -f 1)
	if [ -n "$old_id" ]; then
		etcdctl --endpoints "$endpoints" member remove "$old_id"
	fi
	if [ -n "$old_id" ] || ! echo "$members" | grep -qF "$peer_url"; then
		etcdctl --endpoints "$endpoints" member add "$name" --peer-urls "$peer_url"
	fi
fi

exec etcd --name "$name" --data-dir /data/etcd --auto-compaction-retention 1h --initial-cluster-state "$state" \
	--listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls "$peer_url" \
	--listen-client-urls http://0.0.0.0:2379 --advertise-client-urls "$client_url"
