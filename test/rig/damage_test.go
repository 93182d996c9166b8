package rig_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// clusterFile returns the path of a file in a host's membership directory.
func clusterFile(h *rig.Host, name string) string {
	return filepath.Join(string(membership.In(h.Membership().DataDir)), name)
}

// damageMember leaves a host a log that its etcd member cannot run with.
func damageMember(c *rig.Cluster, h *rig.Host) {
	log := clusterFile(h, "store/member/wal/0.wal")
	must(c, errors.Join(os.Remove(log), os.WriteFile(log, nil, 0o600)))
}

// awaitHealth waits until a host's health meets a condition, and returns it.
func awaitHealth(c *rig.Cluster, h *rig.Host, good func(*membership.Health) bool) (health *membership.Health) {
	c.T.Helper()
	c.Eventually(2*time.Minute, func() error {
		if health = h.Membership().Health(c.T.Context()); !good(health) {
			return fmt.Errorf("%s has %+v", h, health)
		}
		return nil
	})
	return health
}

func tolerant(h *membership.Health) bool { return len(h.Members) == 3 && h.Tolerance() == 1 }

func backUp(c *rig.Cluster, h *rig.Host) httpapi.ClusterCreate {
	c.T.Helper()
	path := filepath.Join(h.Membership().DataDir, "backup")
	file, err := os.Create(path)
	must(c, err)
	must(c, errors.Join(h.Membership().Backup(c.T.Context(), file), file.Close()))
	return httpapi.ClusterCreate{Backup: path}
}

// wantHosts waits until the cluster lists exactly these hosts.
func wantHosts(c *rig.Cluster, hosts ...*rig.Host) {
	c.T.Helper()
	var want []string
	for _, h := range hosts {
		want = append(want, h.ID()+" "+h.Address().String())
	}
	slices.Sort(want)
	c.Eventually(10*time.Second, func() error { // a request that is sent before a member has started waits for its timeout
		listed, err := hosts[0].Cluster().Hosts(c.T.Context())
		var got []string
		for _, h := range listed {
			got = append(got, h.ID+" "+h.Address.String())
		}
		slices.Sort(got)
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("the hosts are %q, want %q", got, want)
		}
		return err
	})
}

func TestMemberGetsItsDataAgain(t *testing.T) {
	rig.RunDaemons(t, 3, func(c *rig.Cluster) {
		hosts := form(c)
		containers := populate(c, c.CreateNetwork("shop", true))
		for i, damage := range []func(*rig.Host){
			func(h *rig.Host) { must(c, os.RemoveAll(clusterFile(h, "store"))) },
			func(h *rig.Host) { damageMember(c, h) },
		} {
			h := hosts[i]
			before, err := membership.In(h.Membership().DataDir).Load()
			must(c, err)
			h.Kill()
			damage(h)
			h.Start()
			health := awaitHealth(c, h, func(h *membership.Health) bool { return h.Failure != nil })
			if own := health.Members[i].Err; !health.Failure.Data || own == nil || !strings.Contains(own.Error(), "not running") {
				c.T.Errorf("the failure is %+v, and the member has %v", health.Failure, own)
			}
			for _, asker := range []*rig.Host{h, hosts[2]} {
				if got := asker.Membership().MemberStates(c.T.Context()); got[h.Address()] != httpapi.EtcdStopped || got[hosts[2].Address()] != httpapi.EtcdRunning {
					c.T.Errorf("%s lists the members as %v", asker, got)
				}
			}
			awaitHealth(c, h, tolerant)
			awaitMembers(c, hosts, hosts...)
			wantCopies(c, h, i) // the first has had no data
			if after, err := membership.In(h.Membership().DataDir).Load(); err != nil || after.MemberID == before.MemberID {
				c.T.Errorf("the member runs under its old ID, whose votes it has forgotten: %v", err)
			}
			must(c, rig.Connected(containers...))
		}
	})
}

func TestMemberKeepsItsDataUnlessItIsToBlameAndDispensable(t *testing.T) {
	rig.RunDaemons(t, 3, func(c *rig.Cluster) {
		hosts := form(c)
		h, mark := hosts[2], clusterFile(hosts[2], "store/mark")
		must(c, os.WriteFile(mark, nil, 0o600))
		wantKept := func(data bool) {
			c.T.Helper()
			c.Advance(2 * time.Minute)
			failure := awaitHealth(c, h, func(h *membership.Health) bool { return h.Failure != nil }).Failure
			if _, err := os.Stat(mark); err != nil || failure.Data != data {
				c.T.Fatalf("the failure is %+v, and its data: %v", failure, err)
			}
		}
		h.Kill()
		release := h.Occupy(membership.StorePort)
		defer release()
		h.Start()
		wantKept(false)
		release()

		h.Kill()
		hosts[1].PowerOff()
		damageMember(c, h)
		h.Start()
		wantKept(true)
		_, err := h.Membership().Recover(c.T.Context())
		wantRefusal(c, "cannot run with its data", err)
		hosts[1].Start()
		awaitHealth(c, h, tolerant)
	})
}

func TestOnlyMemberWithDamagedDataIsRestored(t *testing.T) {
	rig.RunDaemons(t, 1, func(c *rig.Cluster) {
		h := form(c)[0]
		c.CreateNetwork("shop", true)
		backup := backUp(c, h)
		h.Kill()
		damageMember(c, h)
		h.Start()
		awaitHealth(c, h, func(h *membership.Health) bool { return h.Failure != nil })
		_, err := h.Membership().Create(c.T.Context(), backup)
		must(c, err)
		wantCopies(c, h, 1)
		wantWorking(c, "after", h)
	})
}

func TestDamagedFileIsRepaired(t *testing.T) {
	rig.RunDaemons(t, 3, func(c *rig.Cluster) {
		hosts := form(c)
		h := hosts[1]
		c.Advance(10 * time.Second)
		for _, names := range [][]string{
			{"host.json"}, {"authority.pem"}, {"host.pem"}, {"host-key.pem"}, {"tokens.json"}, {"authority-key.pem"},
			{"authority-key.pem", "spare/authority-key.pem"}, // it is fetched
		} {
			h.Kill()
			for _, name := range names {
				must(c, os.Truncate(clusterFile(h, name), 1))
			}
			h.Start()
			awaitHealth(c, h, func(health *membership.Health) bool {
				return tolerant(health) && len(health.Damage) == 1 && health.Damage[0].Repaired && health.Damage[0].File == clusterFile(h, names[0])
			})
			c.Eventually(time.Minute, commands{h, c}.token)
			c.Advance(10 * time.Second)
		}
		wantWorking(c, "shop", hosts...)
	})
}

// A host that has lost a file with its copy works from its last view, until it gets the file back or joins again.
func TestHostWithoutCredentialsKeepsItsContainers(t *testing.T) {
	rig.RunDaemons(t, 3, func(c *rig.Cluster) {
		hosts := form(c)
		containers := populate(c, c.CreateNetwork("shop", true))
		h := hosts[2]
		for _, name := range []string{"authority.pem", "host.pem", "host-key.pem", "host.json"} {
			c.Advance(10 * time.Second)
			h.Kill()
			must(c, errors.Join(os.Truncate(clusterFile(h, name), 0), os.Remove(clusterFile(h, "spare/"+name))))
			h.ResetKernel()
			h.Start()
			c.Eventually(time.Minute, func() error { return rig.Connected(containers...) })
			if health := h.Membership().Health(c.T.Context()); len(health.Damage) != 1 || !health.Damage[0].Fatal || health.Held != nil {
				c.T.Fatalf("without %s: %+v", name, health)
			}
			wantRefusal(c, name, commands{h, c}.token())
			if name == "authority.pem" {
				text, err := os.ReadFile(clusterFile(hosts[0], name))
				must(c, errors.Join(err, os.WriteFile(clusterFile(h, name), text, 0o600)))
			} else {
				must(c, h.Join(c.T.Context(), hosts[0]))
			}
			awaitHealth(c, h, tolerant)
			awaitMembers(c, hosts, hosts...)
			must(c, rig.Connected(containers...))
		}
		wantHosts(c, hosts...)
		wantWorking(c, "after", h, hosts[0])
	})
}

func createService(c *rig.Cluster, h *rig.Host, n *engine.Network) *engine.Endpoint {
	c.T.Helper()
	service, err := h.CreateEndpoint(c.T.Context(), engine.Endpoint{Name: "web", NetworkID: n.ID, Balanced: true})
	must(c, err)
	c.Advance(time.Second)
	return service
}

// wantService waits until a host manages a service, with its old VIP.
func wantService(c *rig.Cluster, h *rig.Host, service *engine.Endpoint) {
	c.T.Helper()
	c.Eventually(time.Minute, func() error {
		if got := h.View().Endpoint(service.ID); got == nil || got.IPv4 != service.IPv4 {
			return fmt.Errorf("%s has the service as %+v", h, got)
		}
		return nil
	})
}

func TestHostOutlivesItsRecords(t *testing.T) {
	rig.RunDaemons(t, 2, func(c *rig.Cluster) {
		hosts := form(c)
		n, h, id := c.CreateNetwork("shop", true), hosts[1], hosts[1].ID()
		h.MustAttach(n, engine.Endpoint{Name: "db"})
		service := createService(c, h, n)
		h.PowerOff()
		h.Configure = func(config *engine.Config) { config.ID, config.Store = "", memory.New() }
		h.Start()
		if losses := h.Losses(); h.ID() != id || len(losses) != 1 {
			c.T.Fatalf("the host is %s, and reports %v", h.ID(), losses)
		}
		wantService(c, h, service)
		c.Advance(time.Minute)
		wantHosts(c, hosts...)
		if hosts[0].Places(n.ID)[service.ID] == nil {
			c.T.Error("the other host has lost the service")
		}
		must(c, rig.Connected(hosts[0].MustAttach(n, engine.Endpoint{Name: "db"})))
		if _, err := h.Repair(c.T.Context(), engine.RepairOptions{}); err != nil || len(h.Losses()) > 0 {
			c.T.Errorf("after a repair: %v, %v", h.Losses(), err)
		}
		wantWorking(c, "after", hosts...)
	})
}

func TestDamagedKeysAreReplaced(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		containers, h := populate(c, c.CreateNetwork("shop", true)), c.Hosts()[1]
		must(c, h.Store.Update(c.T.Context(), func(tx cnm.Tx) error {
			return errors.Join(tx.Put("encryption", []byte("{")), tx.Put("peers", []byte("[")))
		}))
		h.Kill()
		h.Start()
		if losses := h.Losses(); len(losses) != 2 {
			c.T.Errorf("the host reports %v", losses)
		}
		c.Eventually(time.Minute, func() error { return errors.Join(rig.Connected(containers...), h.Drift()) })
	})
}

// The first host of an init that an earlier release has not completed lacks its admission.
func TestInterruptedInitGrows(t *testing.T) {
	rig.RunDaemons(t, 3, func(c *rig.Cluster) {
		first := c.Hosts()[0]
		must(c, commands{first, c}.init(""))
		first.PowerOff()
		must(c, os.WriteFile(clusterFile(first, "incomplete"), nil, 0o600))
		c.DiscardEtcd()
		first.Start()
		must(c, commands{first, c}.init(""))
		must(c, first.Config.Shared.Update(c.T.Context(), func(tx cnm.Tx) error { return tx.Delete("global/admission/" + first.ID()) }))
		first.Kill()
		first.Start()
		for _, h := range c.Hosts()[1:] {
			must(c, h.Join(c.T.Context(), first))
		}
		awaitMembers(c, c.Hosts(), c.Hosts()...)
	})
}
