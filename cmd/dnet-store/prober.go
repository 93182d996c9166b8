package main

import (
	"time"
	_ "unsafe" // for go:linkname
)

// probePeersInterval is the interval of etcd's peer probes. It can be long, because their only use here is to warn of clock
// drift.
const probePeersInterval = 10 * time.Minute

// proberInterval is how often etcd measures the round trip to each other member. Every probe opens a TLS connection,
// and at etcd's default of 4 s the probes made up a third of an idle member's traffic. etcd has no setting for the
// interval, so this variable is linked to etcd's own. TestProberIntervalIsLinked fails if etcd renames it.
//
//go:linkname proberInterval go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp.proberInterval
var proberInterval time.Duration
