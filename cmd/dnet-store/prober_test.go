package main

import (
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
)

func TestProberIntervalIsLinked(t *testing.T) {
	if want := rafthttp.DefaultConnReadTimeout - time.Second; proberInterval != want {
		t.Errorf("proberInterval is %v, want etcd's %v", proberInterval, want)
	}
}
