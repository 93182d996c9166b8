package dnet

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// unanswered is how long is waited for an answer that must not come.
const unanswered = 400 * time.Millisecond

// labeled makes a container with the label app that answers at port 80.
func (m *machine) labeled(network, name, app string, more ...string) {
	m.t.Helper()
	m.dnet(append([]string{"container", "create", name}, more...)...)
	m.dnet("network", "connect", "--label", "app="+app, network, name)
	kerneltest.Serve(m.t, m.dnet("sandbox", "key", name), name, 80)
}

// reaches asks a container of any host by both protocols.
func (m *machine) reaches(from, address string, want bool) {
	m.t.Helper()
	key := m.dnet("sandbox", "key", from)
	for _, protocol := range []string{"tcp", "udp"} {
		limit := unanswered
		if want {
			limit = kerneltest.Limit
		}
		if _, err := kerneltest.Ask(key, protocol, address+":80", limit); (err == nil) != want {
			m.t.Errorf("%s asks %s by %s: %v; want that it is reached: %v", from, address, protocol, err, want)
		}
	}
}

func (m *machine) address(network, name string) string {
	m.t.Helper()
	out := m.dnet("endpoint", "inspect", "--format", "{{(index .Addresses 0).Addr}}", name+"."+network)
	return strings.TrimSpace(out)
}

func TestPolicy(t *testing.T) {
	for _, backend := range []string{"nftables", "iptables"} {
		t.Run(backend, func(t *testing.T) {
			beside(t, 1)
			m := newMachine(t, kerneltest.NewNamespace(t))
			m.settings = fmt.Sprintf("firewallbackend = %q\n", backend)
			m.start()
			m.dnet("network", "create", "shop")
			for name, app := range map[string]string{"db": "db", "web": "web", "other": "other"} {
				m.labeled("shop", name, app)
			}
			db := m.address("shop", "db")
			m.reaches("other", db, true)
			if made := m.dnet("policy", "create", "db.shop", "--to", "app=db", "--from", "app=web"); made != "db.shop" {
				t.Errorf("made %q", made)
			}
			check := func() {
				t.Helper()
				m.reaches("web", db, true)
				m.reaches("other", db, false)
				m.reaches("db", m.address("shop", "other"), true)
			}
			check()
			if listed := m.dnet("policy", "ls"); !regexp.MustCompile(`db +shop +app=db +app=web +all +db`).MatchString(listed) {
				t.Errorf("listed is\n%s", listed)
			}

			// The daemon may end in any way, and others may flush the packet filter.
			m.stop(syscall.SIGKILL)
			m.start()
			check()
			run(t, m.host, "nft", "flush", "ruleset")
			m.await("the policy after a flush", func() error {
				if _, err := kerneltest.Ask(m.dnet("sandbox", "key", "other"), "tcp", db+":80", unanswered); err == nil {
					return fmt.Errorf("the database is reached")
				}
				return nil
			}, m.daemon.log)
			check()

			// What the explanation says to type lets the packet in.
			why, err := m.try("why", "other", "db:80")
			typed := regexp.MustCompile(`dnet (policy create \S+ --to app=db --from app=other --port 80/tcp)`).FindStringSubmatch(why)
			if err != nil || !strings.Contains(why, `policy "db.shop"`) || typed == nil {
				t.Fatalf("why: %v\n%s", err, why)
			}
			m.dnet(strings.Fields(typed[1])...)
			if why := m.dnet("why", "other", "db:80"); !strings.Contains(why, `policy "allow1.shop"`) {
				t.Errorf("why then:\n%s", why)
			}
			m.dnet("policy", "rm", "allow1", "db.shop")
			m.reaches("other", db, true)
			m.refuse("specify the allowed sources", "policy", "create", "x.shop")
			m.refuse("not found", "policy", "rm", "db")
		})
	}
}

// TestPolicyCluster: policies hold on all hosts, for senders on all hosts.
func TestPolicyCluster(t *testing.T) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	one, two := hosts[0], hosts[1]
	one.dnet("network", "create", "--driver", "overlay", "app")
	two.settle()
	one.labeled("app", "db1", "db", "--publish", "8080:80")
	two.labeled("app", "db2", "db")
	one.labeled("app", "web1", "web")
	two.labeled("app", "web2", "web")
	two.labeled("app", "other2", "other")
	db1, db2 := one.address("app", "db1"), two.address("app", "db2")
	two.reaches("other2", db1, true)
	one.dnet("policy", "create", "db.app", "--to", "app=db", "--from", "app=web")
	two.settle()
	one.reaches("web1", db1, true)
	one.reaches("web1", db2, true)
	two.reaches("web2", db1, true)
	two.reaches("web2", db2, true)
	two.reaches("other2", db1, false)
	two.reaches("other2", db2, false)
	one.reaches("db1", two.address("app", "other2"), true)

	// Who takes the address of one that may is not believed.
	key, web := two.dnet("sandbox", "key", "other2"), two.address("app", "web2")
	run(t, key, "ip", "address", "add", web+"/32", "dev", "eth0")
	run(t, key, "ip", "route", "replace", db1, "dev", "eth0", "src", web)
	two.reaches("other2", db1, false)
	run(t, key, "ip", "address", "del", web+"/32", "dev", "eth0")

	// Published ports lead through another network, and clients come with their own addresses.
	client := func(reached bool) {
		t.Helper()
		limit := unanswered
		if reached {
			limit = kerneltest.Limit
		}
		if answer, err := kerneltest.Ask(two.host, "tcp", "192.0.2.1:8080", limit); (err == nil) != reached || (reached && answer != "db1 192.0.2.2") {
			t.Errorf("the published port answers %q, %v; want that it is reached: %v", answer, err, reached)
		}
	}
	client(false)
	one.dnet("policy", "create", "office.app", "--to", "app=db", "--from", "192.0.2.2", "--port", "80")
	client(true)
	one.dnet("policy", "rm", "office.app")
	client(false)

	// Containers come on either host.
	two.labeled("app", "web3", "web")
	two.reaches("web3", db1, true)
	two.explains("other2", "db1:80", "that its policies allow", "--from app=other")

	one.wantBaseChainsWithService("app")

	// A host that was away learns what has changed meanwhile.
	two.stop(syscall.SIGKILL)
	one.dnet("policy", "rm", "db.app")
	two.start()
	two.settle()
	two.refuse("db", "policy", "inspect", "db.app")
	two.reaches("other2", db1, true)
	two.reaches("other2", db2, true)
}
