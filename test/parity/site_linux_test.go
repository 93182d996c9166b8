package parity

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

const (
	// routerIPv6 and secondDNS are further addresses of the router.
	routerIPv6, secondDNS = "2001:db8::254", "192.0.2.253"
	// outsideName resolves to the address of the router's DNS server that was asked.
	outsideName = "www.example.test"
)

// place says on which of the overlay site's hosts a script runs. On the bridge site, it always runs on the only host.
type place int

const (
	both place = iota
	first
	second
)

func (p place) String() string { return [...]string{"both", "host1", "host2"}[p] }

// site is one of the two setups that we compare, on its own LAN: either a single host without dnet, or a cluster of two
// hosts.
type site struct {
	overlay bool
	router  *testhost.Machine
	hosts   []*testhost.Server
	compose string
}

// twins are the two sites under comparison: one uses Docker's bridge, and the other dnet's overlay.
type twins struct {
	bridge, overlay *site
	// docker is Docker's major version.
	docker int
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func composePath(t *testing.T) string {
	return filepath.Join(kerneltest.Conda(t, "compose"), "bin", "docker-compose")
}

// newTwins boots both sites, with the image "box" and the networks "net" and "other".
func newTwins(t *testing.T) *twins {
	responder := filepath.Join(t.TempDir(), "responder")
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", responder, "./responder")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	program, err := os.ReadFile(responder)
	check(t, err)
	w := &twins{bridge: newSite(t, 1, ""), overlay: newSite(t, 2, binaries.Dir(t, "dnet", "dnetd", "dnet-store", "dnet-wireguard"))}
	check(t, w.each(func(s *site) error { return s.start(string(program)) }))
	var version struct{ Version string }
	check(t, askDocker(w.bridge.hosts[0], "/version", &version))
	_, err = fmt.Sscanf(version.Version, "%d.", &w.docker)
	check(t, err)
	t.Log("Docker", version.Version)
	return w
}

func (w *twins) each(do func(*site) error) error {
	return testhost.Together([]*site{w.bridge, w.overlay}, do)
}

func newSite(t *testing.T, hosts int, programs string) *site {
	s := &site{overlay: programs != "", compose: composePath(t)}
	var err error
	s.router, err = testhost.BootRouter()
	check(t, err)
	t.Cleanup(func() { check(t, s.router.PowerOff()) })
	check(t, s.router.Shell("ip address add "+secondDNS+"/24 dev lan; ip address add "+routerIPv6+"/64 dev lan nodad"))
	kerneltest.Serve(t, s.router.Namespace(), "outside", 80)
	s.serveDNS(t, testhost.Router)
	s.serveDNS(t, secondDNS)
	for i := 1; i <= hosts; i++ {
		s.hosts = append(s.hosts, testhost.NewServer(t, testhost.ServerConfig{Name: fmt.Sprint("host", i), Number: i, Router: s.router, Programs: programs, Docker: true}))
	}
	return s
}

// outsideRecords returns the records, other than addresses, that the router's DNS servers have at and below outsideName.
func outsideRecords() (records []dns.RR) {
	for _, text := range []string{
		"@ TXT spf", "@ SOA ns.example.test. admin.example.test. 1 60 60 60 60", "@ MX 10 mail.example.test.", "@ SRV 7 0 5269 chat.example.test.",
		"_acme-challenge TXT token", "_xmpp-server._tcp SRV 5 0 5269 chat.example.test.",
	} {
		record, _ := dns.NewZoneParser(strings.NewReader("$TTL 60\n"+text+"\n"), outsideName+".", "").Next()
		records = append(records, record)
	}
	return records
}

// outsideRecord returns the one of outsideRecords that answers a question, or nil.
func outsideRecord(q dns.Question) dns.RR {
	for _, record := range outsideRecords() {
		if header := record.Header(); header.Rrtype == q.Qtype && strings.EqualFold(header.Name, q.Name) {
			return record
		}
	}
	return nil
}

func (s *site) serveDNS(t *testing.T, address string) {
	server := &dns.Server{Handler: dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		reply, q := new(dns.Msg).SetReply(query), query.Question[0]
		reply.RecursionAvailable = true
		if record := outsideRecord(q); record != nil {
			reply.Answer = []dns.RR{record}
		} else if !strings.EqualFold(q.Name, outsideName+".") {
			reply.Rcode = dns.RcodeNameError
		} else if q.Qtype == dns.TypeA {
			reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 60}, A: net.ParseIP(address)}}
		}
		_ = w.WriteMsg(reply) // the client notices
	})}
	check(t, kerneltest.Do(s.router.Namespace(), func() (err error) {
		server.PacketConn, err = net.ListenPacket("udp", address+":53")
		return err
	}))
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = server.ActivateAndServe() // it reports the closed socket
	}()
	t.Cleanup(func() {
		check(t, server.PacketConn.Close())
		<-ended
	})
}

func (s *site) start(responder string) error {
	err := testhost.Together(s.hosts, func(h *testhost.Server) error {
		err := errors.Join(h.Write("image/bin/responder", responder), h.Write("p/compose.yaml", ""), powerOn(h))
		if err != nil || !s.overlay {
			return err
		}
		return h.SetUpDocker()
	})
	if err == nil && s.overlay {
		err = testhost.FormCluster(s.hosts...)
	}
	if err != nil {
		return err
	}
	_, err = s.run(both, `cd /var/lib/image; chmod +x bin/responder; cp "$(command -v busybox)" bin
		for name in sh cat nc ip grep hostname; do ln -s busybox bin/$name; done
		tar -c . | docker import --change 'ENV PATH=/bin' --change 'CMD ["responder"]' - box
		create net <<--subnet |-o subnet=>>10.81.0.0/24; create other`)
	return err
}

func ipv6Of(h *testhost.Server) string { return fmt.Sprint("2001:db8::", h.Number) }

// powerOn powers a host on, gives it IPv6, and waits for Docker.
func powerOn(h *testhost.Server) error {
	if err := h.PowerOn(); err != nil {
		return err
	}
	return errors.Join(h.Machine.Shell("ip address add "+ipv6Of(h)+"/64 dev eth0 nodad; ip route add default via "+routerIPv6), h.AwaitDocker())
}

func (s *site) at(where place) []*testhost.Server {
	if where == both || !s.overlay {
		return s.hosts
	}
	return s.hosts[where-1 : where]
}

var alternatives = regexp.MustCompile(`<<(.*?)\|(.*?)>>`)

// choose replaces each <<BRIDGE|OVERLAY>> in a text with the alternative for this site.
func (s *site) choose(text string) string {
	if s.overlay {
		return alternatives.ReplaceAllString(text, "$2")
	}
	return alternatives.ReplaceAllString(text, "$1")
}

// prelude defines the shell functions that scripts can use. It selects Docker's classic builder, which needs no buildx.
const prelude = `cd /var/lib/p; export DOCKER_BUILDKIT=0 COMPOSE_PROGRESS=quiet
create() { n=$1; shift; docker network create <<|-d dnet --ipam-driver null -o network=$n -o driver=overlay>> "$@" $n >/dev/null; }
start() { n=$1; shift; docker run --detach --name $n "$@" box >/dev/null; }
compose() { timeout 120 $COMPOSE "$@"; }
await() { for i in $(seq 200); do ! eval "$1" || return 0; sleep 0.3; done; return 1; }
`

// run runs a script in the directory of the Compose project "p", on one host after the other. It returns the last one's output.
func (s *site) run(where place, script string) (out string, err error) {
	for _, h := range s.at(where) {
		// Run the script from a file, so that an error contains only the commands' output, and not the script.
		if err := h.Write("script", "COMPOSE="+s.compose+"\n"+s.choose(prelude+script)); err != nil {
			return "", err
		}
		if out, err = h.Try(". /var/lib/script"); err != nil {
			break
		}
	}
	return out, err
}

func askDocker[T any](h *testhost.Server, path string, reply *T) error {
	body, err := h.AskDocker(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, reply)
}

func isStanding(network string) bool { return network == "net" || network == "other" }

// clear removes all containers and networks, except the ones that all trials share. It also detects leaked endpoints,
// because dnet refuses to remove a network that has one.
func (s *site) clear() error {
	all, err := s.containers()
	if err != nil {
		return err
	}
	for _, h := range s.hosts {
		var ids, script string
		for _, c := range all {
			if c.host == h && !c.isWitness() {
				ids += " " + c.ID
			}
			for network := range c.NetworkSettings.Networks {
				if c.host == h && c.isWitness() && !isStanding(network) {
					script += "docker network disconnect " + network + " " + c.ID + "\n"
				}
			}
		}
		if ids != "" {
			script += "docker rm --force" + ids + "\n"
		}
		var networks []struct{ Name string }
		err = errors.Join(err, askDocker(h, `/networks?filters={"type":["custom"]}`, &networks))
		slices.SortFunc(networks, func(a, b struct{ Name string }) int { return cmp.Compare(a.Name, b.Name) }) // "own" before its "template"
		for _, n := range networks {
			if !isStanding(n.Name) && n.Name != "docker_gwbridge" {
				script += "docker network rm " + n.Name + "\n"
			}
		}
		if script != "" {
			_, problem := h.Try(script)
			err = errors.Join(err, problem)
		}
	}
	if err == nil && s.overlay {
		_, err = s.run(first, `names=$(dnet network ls --format '{{.Name}} {{.Driver}}')
			for n in $(echo "$names" | sed -n '/^net /d; /^other /d; s/ overlay$//p'); do dnet cluster wait; dnet network rm $n; dnet cluster wait; done`)
	}
	return err
}
