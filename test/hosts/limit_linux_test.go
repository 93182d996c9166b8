package hosts_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

// A full cluster in an external store refuses a new host before it has changed anything, until the limit is raised. Members go on.
func TestFullCluster(t *testing.T) {
	hosts, network := newHosts(t, 1)
	member := hosts[0]
	const limit = 128
	err := member.Shared.Store().Update(t.Context(), func(tx cnm.Tx) (err error) {
		for i := range limit {
			err = errors.Join(err, tx.Put(fmt.Sprint("global/host/", i), fmt.Appendf(nil, `{"schema":3,"id":"%d","reads":%d,"quiet":true}`, i, cluster.Reads)))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	await(t, "the member's record", func() bool { all, _ := member.Cluster().Hosts(t.Context()); return len(all) == limit+1 })

	late := newHost(t, member.store, 1)
	await(t, "the refusal", func() bool { o := late.Shared.Outage(); return o != nil && errors.Is(o.Err, cnm.Forbidden) })
	_, err = late.CreateNetwork(t.Context(), engine.Network{Name: "more", Driver: "overlay", EnableIPv4: true, Internal: true})
	if !errors.Is(err, cnm.Forbidden) || !strings.Contains(err.Error(), "its limit is 128") || !strings.Contains(err.Error(), "servicemask") {
		t.Errorf("a network of the refused host: %v", err)
	}
	if all, err := member.Cluster().Hosts(t.Context()); err != nil || len(all) != limit+1 || late.View().Network(network) != nil {
		t.Errorf("there are %d hosts, and the refused one has the networks %v: %v", len(all), late.View().Networks(), err)
	}

	member.Close()
	member.open()
	await(t, "the member to follow the store again", member.Shared.Live)
	member.start(network, "web", "web")

	late.Close()
	late.config.ServiceMask = 0xff800000
	late.open()
	await(t, "the host with a wider mask", func() bool { return len(late.Places(network)) == 1 && late.View().Network(network) != nil })
}
