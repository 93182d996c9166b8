package main

import (
	"time"
	_ "unsafe" // for go:linkname
)

// probePeersEach is enough for the one use that the probes have here: a warning of clock drift.
const probePeersEach = 10 * time.Minute

// proberInterval is how often etcd measures the round trip to each other member. Every probe opens a TLS connection, which at etcd's 4 s
// was a third of an idle member's traffic. etcd has no setting for it. TestProberIntervalIsLinked fails if etcd renames the variable.
//
//go:linkname proberInterval go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp.proberInterval
var proberInterval time.Duration
