package rig_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

// hashesAddress reports whether a host picks the backend of a published port by the client's address alone.
func hashesAddress(h *rig.Host, port uint16) bool {
	return slices.ContainsFunc(h.Kernel().Tables(""), func(table netstate.Table) bool {
		ingress, _ := table.(netstate.Ingress)
		return slices.ContainsFunc(ingress.Ports, func(p netstate.IngressPort) bool { return p.Port == port && p.Affinity })
	})
}

// All hosts must hash connections in the same way. So while one host is too old for session affinity, no host may use it at
// a cluster service's ports, and the service must report a warning.
func TestPortAffinityBesideAnOlderHost(t *testing.T) {
	runPorts(t, func(l portLab, one, two *rig.Host) {
		c, ctx := l.Cluster, l.T.Context()
		for port, n := range map[uint16]*engine.Network{8080: l.shop, 9090: l.local(one, "local")} {
			_, err := one.CreateEndpoint(ctx, engine.Endpoint{
				Name: "web", NetworkID: n.ID, Balanced: true, IngressPorts: servicePorts(port), ServiceOptions: cnm.ServiceOptions{Affinity: true},
			})
			must(c, err)
		}
		l.create(one, l.shop, "plain", 7070)
		want := func(when string, affinity bool) {
			t.Helper()
			c.Advance(time.Second)
			for _, h := range c.Hosts() {
				_, answer := call(h, "GET", "/balanced-services/web.shop", "")
				if hashesAddress(h, 8080) != affinity || strings.Contains(answer, "hosts elder run a release before 0.6.0") == affinity {
					c.T.Errorf("%s, affinity on %s is %t, and it says %s", when, h, hashesAddress(h, 8080), answer)
				}
			}
			if !hashesAddress(one, 9090) || hashesAddress(one, 7070) {
				c.T.Errorf("%s, a local network's service lacks affinity, or one without the option has it", when)
			}
		}
		announce := func(reads string) {
			must(c, two.Shared.Store().Update(ctx, func(tx cnm.Tx) error {
				return tx.Put("global/host/old", []byte(`{"schema":3,"id":"old","name":"elder","receipts":true,"reads":`+reads+`}`))
			}))
		}
		want("at first", true)
		announce("6")
		want("beside a host of 0.5.0", false)
		announce("7")
		want("after its upgrade", true)
	})
}
