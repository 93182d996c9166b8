package addhosts

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/internal/sshlogin"
	"github.com/docker/libnetwork/httpapi"
)

const version = "0.7.0~git2.b"

// States of hosts, as survey.sh prints them. The first value of a key counts, so a test can put its own in front.
const (
	bare  = "user root\nuid 0\nmachine x86_64\nformat deb\nclient 192.0.2.1\n"
	fresh = bare + "systemd\ndocker 28.5.2\ndocker-group docker\n"
	ready = fresh + "version " + version + "\nunit\nenabled\nsetup {}\n"
	login = "user deploy\nuid 1000\n"
)

func listed(number int) httpapi.Host {
	name := fmt.Sprint("host", number)
	return httpapi.Host{ID: name, Name: name, Address: netip.AddrFrom4([4]byte{192, 0, 2, byte(number)}), Store: true}
}

// newHost returns a host whose survey has printed state. cluster lists the numbers of the hosts in its cluster.
func newHost(number int, state string, cluster ...int) *host {
	own := listed(number)
	state += fmt.Sprintf("address %s eth0\naddress 10.0.0.%d eth1\nsource %[1]s\n", own.Address, number)
	if strings.Contains(state, "enabled\n") {
		state += "id " + own.ID + "\n"
	}
	h := &host{name: own.Name, facts: parseFacts(state)}
	if number != 1 { // host1 is this machine
		h.target.Host = own.Name
	}
	for _, other := range cluster {
		entry := listed(other)
		entry.Self = other == number
		h.cluster = append(h.cluster, entry)
	}
	return h
}

func with(h *host, change func(*host)) *host {
	change(h)
	return h
}

// outside makes a local host one that --host names.
func outside(h *host) *host {
	h.target.Host = h.name
	return h
}

func TestCarrierGradeNATIsNotPublic(t *testing.T) {
	h := newHost(2, ready)
	if h.setNATAddressIfTranslated(netip.MustParseAddr("100.100.1.2")); h.natAddress.IsValid() {
		t.Errorf("%s counts as a public address", h.natAddress)
	}
}

// TestPlan plans adding host2 from host1. Unless a case says otherwise, host1 is fully set up and alone in its cluster.
func TestPlan(t *testing.T) {
	const install, join = "host2: install libnetwork-dnet_" + version + "_amd64.deb\nhost2: enable and start the daemon\n", "host2: join as 192.0.2.2\n"
	const ports = "open TCP 2386-2388 and UDP 4786-4787 in ufw to "
	for name, test := range map[string]struct {
		local, named, other *host
		// want lists all steps, with "?" after each step that needs consent, and then the notes. refusal is a substring of
		// the expected error.
		want, refusal string
	}{
		"a fresh host":           {named: newHost(2, fresh), want: install + "host2: set up Docker\n" + join},
		"no cluster yet":         {local: newHost(1, ready), named: newHost(2, ready), want: "host1: create the cluster as 192.0.2.1\n" + join},
		"a member":               {local: newHost(1, ready, 1, 2), named: newHost(2, ready, 1, 2)},
		"an unpacked package":    {named: newHost(2, "unfinished\n"+ready), want: install + join},
		"a stopped daemon":       {named: newHost(2, strings.Replace(ready, "enabled\n", "", 1)), want: "host2: enable and start the daemon\n" + join},
		"only go install":        {named: newHost(2, fresh+"version 0.7.0~dev\n"), want: install + "host2: set up Docker\n" + join},
		"a daemon without units": {named: newHost(2, bare+"docker 28.0.0\nversion 0.7.0\nid x\nsetup {}\n"), want: join},
		"a pending restart":      {named: newHost(2, `setup {"restart_daemon":true}`+"\n"+ready), want: "host2: set up Docker\n" + join},
		"Docker must restart":    {named: newHost(2, `setup {"restart_docker":true}`+"\n"+ready), want: "host2: set up Docker; this restarts Docker and its containers?\n" + join},
		"Docker with nftables": {
			named: newHost(2, "docker-firewall nftables\n"+fresh), want: install + "host2: set up Docker; this restarts Docker and its containers?\n" + join,
		},
		"an old Docker": {
			named: newHost(2, "distribution debian\ndocker 26.1.5+dfsg1\n"+fresh), want: install + "host2: set up Docker; this restarts Docker and its containers?\n" + join +
				"host2: \"dnet compose\" needs Docker 28 or later, and this host has 26.1.5+dfsg1; to upgrade it, see https://docs.docker.com/engine/install/debian/\n",
		},
		"a login": {
			named: newHost(2, login+"socket-group root 0\n"+ready),
			want:  "host2: add the user deploy to the groups dnet and docker, whose members can do what root can?\nhost2: set up Docker, and set socketgroup to dnet?\n" + join,
		},
		"a login and the unit's group": {
			named: newHost(2, login+"groups deploy docker\nsocket-group ops 7\n"+ready), want: "host2: add the user deploy to the groups ops, whose members can do what root can?\n" + join,
		},
		"a login and a numeric setting": {named: newHost(2, login+"groups docker ops 7\nconfigured-group 7\nsocket-group ops 7\n"+ready), want: join},
		"ufw on all": {
			local: newHost(1, "firewall ufw\n"+ready, 1, 3), named: newHost(2, "firewall ufw\n"+ready), other: newHost(3, "firewall ufw\n"+ready, 1, 3),
			want: "host1: " + ports + "192.0.2.2?\nhost2: " + ports + "192.0.2.1, 192.0.2.3?\nhost3: " + ports + "192.0.2.2?\n" + join,
		},
		"ufw that is open": {
			named: newHost(2, "firewall ufw\nrule ufw allow 2386:2388/tcp\nrule ufw allow 4786:4787/udp comment 'x'\nrule ufw allow in on wg-+ to any port 4788 proto udp\n"+ready), want: join,
		},
		"a member without a login": {
			local: newHost(1, ready, 1, 3), named: newHost(2, ready), other: with(newHost(3, "", 1, 3), func(h *host) { h.err = errors.New("denied") }),
			want: join + "host3: its firewall was not checked: denied. If it has one, open TCP 2386-2388 and UDP 4786-4787 to 192.0.2.2, or name its login in this command too\n",
		},
		"a private network": {
			local: with(newHost(1, ready), func(h *host) { h.addressFlag = "eth1" }), named: newHost(2, "source 10.0.0.2\n"+ready),
			want: "host1: create the cluster as 10.0.0.1\nhost2: join as 10.0.0.2\n",
		},
		"1:1 NAT from 100.64.0.0/10": {
			named: with(newHost(2, "source 100.64.0.2\n"+ready), func(h *host) { h.natAddress = netip.MustParseAddr("203.0.113.2") }),
			want:  "host2: join as 203.0.113.2\n",
		},
		"from outside, with 1:1 NAT": {
			local: with(outside(newHost(1, "source 10.0.0.1\n"+ready)), func(h *host) { h.natAddress = netip.MustParseAddr("203.0.113.1") }),
			named: newHost(2, ready), want: "host1: create the cluster as 203.0.113.1, which 1:1 NAT must forward to this host?\n" + join,
		},
		"1:1 NAT": {named: with(newHost(2, "source 10.0.0.2\n"+ready), func(h *host) { h.addressFlag = "203.0.113.2" }), want: "host2: join as 203.0.113.2\n"},

		"NAT without an address":               {named: newHost(2, "source 10.0.0.2\n"+ready), refusal: "--address host2=ADDRESS"},
		"carrier-grade NAT without an address": {named: newHost(2, "source 100.64.0.2\n"+ready), refusal: "--address host2=ADDRESS"},
		"from outside, through a tunnel":       {local: outside(newHost(1, "source 127.0.0.1\n"+ready)), named: newHost(2, ready), refusal: "host1: SSH does not show"},
		"from outside, another cluster":        {local: outside(newHost(1, ready)), named: newHost(2, ready, 2), refusal: "run: dnet cluster add host1 --host ssh://host2"},
		"a jump host":                          {local: newHost(1, ready), named: newHost(2, "client 198.51.100.1\n"+ready), refusal: "host1: SSH does not show"},
		"a wrong interface":                    {named: with(newHost(2, ready), func(h *host) { h.addressFlag = "eth7" }), refusal: `"eth7" is neither`},
		"a loopback address":                   {named: with(newHost(2, ready), func(h *host) { h.addressFlag = "127.0.0.1" }), refusal: "cannot reach 127.0.0.1"},
		"a member's new address":               {local: with(newHost(1, ready, 1), func(h *host) { h.addressFlag = "eth1" }), named: newHost(2, ready), refusal: "with another address"},
		"a lost host's address":                {local: newHost(1, ready, 1, 3), named: newHost(2, "source 192.0.2.3\n"+ready), other: newHost(3, "", 1, 3), refusal: "dnet cluster rm"},
		"another cluster":                      {named: newHost(2, ready, 2), refusal: "another cluster"},
		"a cluster, and none here":             {local: newHost(1, ready), named: newHost(2, ready, 2), refusal: "another cluster"},
		"a stopped member":                     {named: newHost(2, "credentials\n"+fresh), refusal: "has been in a cluster"},
		"a clone":                              {named: newHost(2, "id host1\n"+ready), refusal: "the ID of host1"},
		"another release":                      {named: newHost(2, "version 0.6.0\n"+ready), refusal: "run: dnet cluster upgrade host2 --package bin"},
		"a newer release":                      {named: newHost(2, "version 0.10.0\n"+ready), refusal: "upgrade dnet on this machine"},
		"a snap":                               {named: newHost(2, "docker-snap\n"+fresh), refusal: "its Docker is a snap"},
		"no Docker":                            {named: newHost(2, bare+"systemd\n"), refusal: "install Docker 28"},
		"no systemd":                           {named: newHost(2, bare+"docker 28.0.0\n"), refusal: "no systemd"},
		"another architecture":                 {named: newHost(2, "machine aarch64\n"+fresh), refusal: "make deb ARCHITECTURE=arm64"},
		"no group of Docker":                   {named: newHost(2, login+"docker-group root\n"+ready), refusal: "only root can use its Docker"},
		"a broken daemon.json":                 {named: newHost(2, ready+"setup-error dnet: set up Docker: bad JSON\n"), refusal: "host2: set up Docker: bad JSON"},
		"no quorum":                            {local: with(newHost(1, ready, 1), func(h *host) { h.cluster[0].Status = httpapi.HostNoQuorum }), named: newHost(2, ready), refusal: "no quorum"},
		"no etcd member":                       {local: with(newHost(1, ready, 1, 3), func(h *host) { h.cluster[0].Store = false }), named: newHost(2, ready), refusal: "run this command on host3"},
	} {
		f := &fleet{local: test.local, named: []*host{test.named}}
		if f.local == nil {
			f.local = newHost(1, ready, 1)
		}
		if test.other != nil {
			f.others = []*host{test.other}
		}
		p := makePlan(f, request{version: version, packages: []packageFile{parsePackage("libnetwork-dnet_" + version + "_amd64.deb")}})
		if err := errors.Join(p.refusals...); err != nil || test.refusal != "" {
			if test.refusal == "" || !strings.Contains(fmt.Sprint(err), test.refusal) {
				t.Errorf("%s: the refusals are %v, want %q", name, err, test.refusal)
			}
			continue
		}
		got := ""
		for _, s := range p.steps {
			got += s.host.name + ": " + s.text + map[bool]string{true: "?"}[s.needsConsent] + "\n"
		}
		for _, note := range p.notes {
			got += note + "\n"
		}
		if got != test.want {
			t.Errorf("%s: got\n%swant\n%s", name, got, test.want)
		}
	}
}

// A single server has no peer whose SSH connection would show its address.
func TestPlanForOneServer(t *testing.T) {
	for _, local := range []*host{
		newHost(1, "firewall ufw\nuplink eth1\n"+ready),
		outside(newHost(1, "source 127.0.0.1\nuplink eth1\n"+ready)),
	} {
		wantPlan(t, makePlan(fleetOf(local), request{version: version}), "host1: create the cluster as 10.0.0.1")
	}
}

func TestHostCannotClaimAnotherLogin(t *testing.T) {
	worker := newHost(2, ready, 1, 2, 3)
	p := makePlan(fleetOf(newHost(1, ready, 1, 2, 3), worker), request{version: version})

	if !p.mayHaveID(worker, "host2") || p.mayHaveID(worker, "host3") {
		t.Error("want that host2 may have its own ID, and not that of host3")
	}
}

func TestAllRefusalsAtOnce(t *testing.T) {
	f := &fleet{local: newHost(1, ready), named: []*host{newHost(2, bare), {name: "host3", err: errors.New("denied")}, newHost(4, fresh)}}
	got := errors.Join(makePlan(f, request{version: version}).refusals...).Error()
	for _, want := range []string{"host2: it has no systemd", "host2: Docker does not run", "host3: denied", "host4: dnet is not installed; name its package with --package"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in:\n%s", want, got)
		}
	}
}

func TestPickPackage(t *testing.T) {
	directory := t.TempDir()
	for name := range strings.FieldsSeq(`dnet other_1_amd64.deb libnetwork-dnet_0.6.0_arm64.deb libnetwork-dnet_0.7.0~git1.a_amd64.deb
		libnetwork-dnet_0.7.0~git2.b_amd64.deb libnetwork-dnet-0.7.0~git1.a-1.x86_64.rpm dnet-0.7.0~git2.b-linux-arm64.tar.gz
		dnet-client_0.7.0_linux_amd64.tar.gz dnet-0.7.0~git0.a-linux-amd64.tar dnet-0.7.0~git1.a-linux-amd64.tar.gz`) {
		if err := os.WriteFile(filepath.Join(directory, name), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	files, err := findPackages(directory)
	if err != nil {
		t.Fatal(err)
	}
	for state, want := range map[string]string{
		"machine x86_64\nformat deb":              "libnetwork-dnet_0.7.0~git2.b_amd64.deb",
		"machine x86_64\nformat rpm":              "libnetwork-dnet-0.7.0~git1.a-1.x86_64.rpm",
		"machine aarch64\nformat deb":             "dnet-0.7.0~git2.b-linux-arm64.tar.gz",
		"machine aarch64\nformat deb\nunfinished": "has no deb of dnet 0.7.0 for arm64",
		"machine x86_64":                          "would fit; name one",
		"machine riscv64":                         "has no tar of dnet 0.7.0 for riscv64",
	} {
		if file, err := pickPackage(files, version, parseFacts(state)); !strings.Contains(fmt.Sprint(file.path, err), want) {
			t.Errorf("%q: got %q, %v; want %q", state, file.path, err, want)
		}
	}
	for _, bad := range []string{filepath.Join(directory, "dnet"), filepath.Join(directory, "dnet-client_0.7.0_linux_amd64.tar.gz"), filepath.Join(directory, "missing.deb"), t.TempDir()} {
		if files, err := findPackages(bad); err == nil {
			t.Errorf("%s: got %v", bad, files)
		}
	}
}

func TestCommandLine(t *testing.T) {
	for line, want := range map[string]string{
		"ssh://server1 localhost":                 "<nil>",
		"ssh://me@server1 Server1":                "named twice",
		"ssh://server1 server2 | server1=eth1":    "<nil>",
		"ssh://server1 server2 | server1=x eth1":  `"eth1": want`,
		"localhost":                               "<nil>",
		"ssh://server1":                           "<nil>",
		"ssh://me@server1 me@server1 server2":     "<nil>",
		"server2 server2":                         "named twice",
		"server2 deploy@Server2":                  "named twice",
		"me@localhost you@localhost server2":      "named twice",
		"server2:2222 server2":                    "<nil>",
		"vm:2222 vm:2223 | vm=10.0.0.2":           "both vm:2222 and vm:2223 match",
		"vm:2222 vm:2223 | vm:2223=10.0.0.3":      "<nil>",
		"a@[2001:db8::2]:22 | 2001:db8::2=eth1":   "<nil>",
		"-oProxyCommand=x":                        "host 1: a host is",
		"server2 | server3=10.0.0.3":              `"server3=10.0.0.3": want`,
		"server2 | eth0 eth1":                     `"eth1": want`,
		"server2 | server2=":                      `"server2=": want`,
		"me@localhost a@server2 | server2=x eth1": "<nil>",
	} {
		hosts, addresses, _ := strings.Cut(line, "|")
		var via sshlogin.Target
		if first, rest, _ := strings.Cut(hosts, " "); strings.HasPrefix(first, "ssh://") {
			via, _ = sshlogin.Parse(first)
			hosts = rest
		}
		if _, err := newFleet(via, strings.Fields(hosts), strings.Fields(addresses)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}

// measurement returns a reachability report for three hosts. Packets arrive between each pair unless lost returns true for it.
func measurement(lost func(from, to string) bool) (reach httpapi.ClusterReach) {
	for from := 1; from <= 3; from++ {
		reach.Hosts = append(reach.Hosts, httpapi.ReachHost{Host: listed(from), Measured: true})
		for to := 1; to <= 3; to++ {
			pair := (httpapi.ReachPair{From: listed(from).ID, To: listed(to).ID, Port: 4787})
			if from != to {
				pair.Arrives = lost == nil || !lost(pair.From, pair.To)
				reach.Pairs = append(reach.Pairs, pair)
			}
		}
	}
	return reach
}

func TestJudge(t *testing.T) {
	for want, change := range map[string]func(*httpapi.ClusterReach){
		"{[] [] 3 0}": func(r *httpapi.ClusterReach) { r.Pairs[0].Arrives = false }, // between the old hosts
		"{[] [] 3 2}": func(r *httpapi.ClusterReach) { r.Pairs = nil },
		"{[UDP port 4787 of host3 receives nothing from host1] [] 3 0}":                                      func(r *httpapi.ClusterReach) { r.Pairs[1].Arrives = false },
		"{[the host at 192.0.2.3 does not answer through etcd, on TCP port 2387] [] 3 0}":                    func(r *httpapi.ClusterReach) { r.Hosts[2].Measured = false },
		"{[] [UDP ports 4786-4787 of host3 are blocked, so its traffic takes a relay, which is slower] 3 0}": func(r *httpapi.ClusterReach) { r.Hosts[2].Path = httpapi.PathRelayed },
	} {
		reach := measurement(nil)
		change(&reach)
		if got := fmt.Sprint(judgeTunnels(reach, []netip.Addr{listed(3).Address})); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
