package parity

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// patience is how long a probe waits for its answer.
const patience = 600 * time.Millisecond

// container holds the fields that we need from Docker's description of a container.
type container struct {
	ID, Name string
	State    struct {
		Status string
		Pid    int
	}
	Config     struct{ Labels map[string]string }
	HostConfig struct {
		NetworkMode   string
		RestartPolicy struct{ Name string }
		PortBindings  map[string][]binding
	}
	NetworkSettings struct {
		Ports    map[string][]binding
		Networks map[string]struct {
			IPAddress, GlobalIPv6Address string
			DNSNames                     []string
		}
	}
	host *testhost.Server
}

type binding struct{ HostIP, HostPort string }

func (c *container) file(path string) string {
	return c.host.Machine.File(fmt.Sprintf("/proc/%d/%s", c.State.Pid, path))
}

func (c *container) namespace() string { return c.file("ns/net") }

// isWitness reports whether c is one of the permanent containers that observe all trials.
func (c *container) isWitness() bool { return c.Config.Labels["witness"] != "" }

// containers returns the containers on all hosts whose Docker is running, sorted by name.
func (s *site) containers() (all []*container, _ error) {
	for _, h := range s.hosts {
		if h.Dockerd == nil {
			continue
		}
		var list []struct{ ID string }
		if err := askDocker(h, "/containers/json?all=1", &list); err != nil {
			return nil, err
		}
		for _, entry := range list {
			c := &container{host: h}
			if err := askDocker(h, "/containers/"+entry.ID+"/json", c); err != nil {
				return nil, err
			}
			c.Name = strings.TrimPrefix(c.Name, "/")
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(a, b *container) int { return cmp.Compare(a.Name, b.Name) })
	return all, nil
}

// survey collects facts, such as "far resolves app to app@net". Facts contain no IDs, host names or allocated addresses, so
// that the two sites' facts can be compared. A lookup or a connection that fails produces no fact.
type survey struct {
	*site
	running []*container
	// labels maps addresses and namespaces to the names that facts use for them.
	labels map[string]string
	// questions lists the DNS query types to send: A, and also AAAA if any container has IPv6.
	questions []uint16

	probes sync.WaitGroup
	mu     sync.Mutex // guards what follows
	facts  map[string]bool
	err    error
}

// survey probes from each container, each host and the outside. It looks up the names that Docker lists, and the given
// names.
func (s *site) survey(names []string) ([]string, error) {
	all, err := s.containers()
	if err != nil {
		return nil, err
	}
	v := &survey{site: s, facts: make(map[string]bool), questions: []uint16{dns.TypeA}}
	v.running = slices.DeleteFunc(all, func(c *container) bool { return c.State.Pid == 0 })
	if err := v.label(); err != nil {
		return nil, err
	}
	for _, c := range v.running {
		v.note("%s is %s", c.Name, c.State.Status)
		v.probeFrom(c, names)
	}
	v.probePorts()
	v.probes.Wait()
	return slices.Sorted(maps.Keys(v.facts)), v.err
}

func (v *survey) note(format string, arguments ...any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.facts[fmt.Sprintf(format, arguments...)] = true
}

// label fills in v.labels. It fails if a container is not listening yet, because probes would then fail on both sites, and
// hide a difference.
func (v *survey) label() error {
	v.labels = map[string]string{"outside": "outside", testhost.Router: "outside", routerIPv6: "outside"}
	for _, h := range v.hosts {
		v.labels[h.Address()], v.labels[ipv6Of(h)] = "host", "host"
	}
	for _, c := range v.running {
		namespace, err := os.Readlink(c.namespace())
		if err == nil && c.State.Status == "running" {
			_, err = kerneltest.Ask(c.namespace(), "tcp", "127.0.0.1:80", patience)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", c.Name, err)
		}
		if !strings.HasPrefix(c.HostConfig.NetworkMode, "container:") {
			v.labels[namespace] = c.Name
		}
		for network, e := range c.NetworkSettings.Networks {
			v.labels[e.IPAddress], v.labels[e.GlobalIPv6Address] = c.Name+"@"+network, c.Name+"@"+network+"/6"
			if e.GlobalIPv6Address != "" {
				v.questions = []uint16{dns.TypeA, dns.TypeAAAA}
			}
		}
	}
	return nil
}

// connect records which container answers at an address and, optionally, which client address that container sees.
func (v *survey) connect(fact, namespace, protocol, address, port string, withClient bool) {
	v.probes.Go(func() {
		answer, err := kerneltest.Ask(namespace, protocol, net.JoinHostPort(address, port), patience)
		if err != nil {
			return
		}
		server, client, _ := strings.Cut(answer, " ")
		fact += ": " + cmp.Or(v.labels[server], "an unknown server")
		if withClient {
			fact += " sees " + cmp.Or(v.labels[client], "a gateway")
		}
		v.note("%s", fact)
	})
}

func (v *survey) probeFrom(c *container, more []string) {
	names := make(map[string]string) // with the words for each
	for _, name := range more {
		names[name] = name
	}
	if !c.isWitness() {
		names[outsideName] = outsideName
		v.connect(c.Name+" goes out by IPv4", c.namespace(), "tcp", testhost.Router, "80", true)
		v.connect(c.Name+" goes out by IPv6", c.namespace(), "tcp", routerIPv6, "80", true)
	}
	var addresses []string
	for _, peer := range v.running {
		if c.isWitness() && peer.isWitness() {
			continue
		}
		for network, e := range peer.NetworkSettings.Networks {
			for _, name := range e.DNSNames {
				names[name] = name
			}
			names[peer.Name+"."+network], names[peer.ID[:12]] = peer.Name+"."+network, "the ID of "+peer.Name
			for _, address := range strings.Fields(e.IPAddress + " " + e.GlobalIPv6Address) {
				addresses = append(addresses, address)
				for _, protocol := range []string{"tcp", "udp"} {
					v.connect(c.Name+" reaches "+v.labels[address]+" by "+protocol, c.namespace(), protocol, address, "80", true)
				}
			}
		}
	}
	v.probes.Go(func() {
		err := v.resolve(c, names, addresses)
		v.mu.Lock()
		defer v.mu.Unlock()
		v.err = errors.Join(v.err, err)
	})
}

var nameserver = regexp.MustCompile(`(?m)^nameserver (\S+)`)

// resolve asks the container's first DNS server for names and addresses.
func (v *survey) resolve(c *container, names map[string]string, addresses []string) error {
	settings, err := os.ReadFile(c.file("root/etc/resolv.conf"))
	server := nameserver.FindSubmatch(settings)
	if server == nil {
		return errors.Join(fmt.Errorf("%s has no DNS server", c.Name), err)
	}
	ask := func(words, name string, kind uint16) {
		for _, answer := range query(c.namespace(), string(server[1]), name, kind) {
			v.note("%s resolves %s to %s", c.Name, words, cmp.Or(v.labels[answer], answer))
		}
	}
	for name, words := range names {
		for _, kind := range v.questions {
			v.probes.Go(func() { ask(words, name+".", kind) })
		}
	}
	if _, isAsked := names[outsideName]; isAsked {
		for _, record := range outsideRecords() {
			h := record.Header()
			v.probes.Go(func() { ask(strings.TrimSuffix(h.Name, ".")+" "+dns.Type(h.Rrtype).String(), h.Name, h.Rrtype) })
		}
	}
	for _, address := range addresses {
		name, err := dns.ReverseAddr(address)
		if err != nil {
			return err
		}
		v.probes.Go(func() { ask("the address "+v.labels[address], name, dns.TypePTR) })
	}
	return nil
}

// query returns the data in a DNS server's answer. If the server does not answer, it returns that as a result too, because a
// timeout stalls programs.
func query(namespace, server, name string, kind uint16) (answers []string) {
	var conn *dns.Conn
	client := dns.Client{Timeout: 4 * patience}
	err := kerneltest.Do(namespace, func() (err error) {
		conn, err = client.Dial(net.JoinHostPort(server, "53"))
		return err
	})
	if err != nil {
		return []string{"no route"}
	}
	defer conn.Close() //nolint:errcheck // nothing to lose
	reply, _, err := client.ExchangeWithConn(new(dns.Msg).SetQuestion(name, kind), conn)
	if err != nil {
		return []string{"silence"}
	}
	for _, record := range reply.Answer {
		answers = append(answers, dns.Field(record, 1))
	}
	return answers
}

// probePorts connects to the host ports that containers have requested or been given. From the outside, it always tries two
// fixed ports too, to find ports that were left open.
func (v *survey) probePorts() {
	for _, h := range v.hosts {
		v.connect("outside reaches port 8080/tcp", v.router.Namespace(), "tcp", h.Address(), "8080", true)
		v.connect("outside reaches port 8081/udp", v.router.Namespace(), "udp", h.Address(), "8081", true)
	}
	for _, c := range v.running {
		for inner, listed := range c.NetworkSettings.Ports {
			v.note("%s lists %s", c.Name, inner)
			for _, b := range listed {
				v.note("%s lists %s at %s", c.Name, inner, net.JoinHostPort(b.HostIP, portWords(b.HostPort)))
			}
		}
		ports := make(map[[2]string]bool)
		for _, bindings := range []map[string][]binding{c.NetworkSettings.Ports, c.HostConfig.PortBindings} {
			for inner, list := range bindings {
				_, protocol, _ := strings.Cut(inner, "/")
				for _, b := range list {
					if number, _ := strconv.Atoi(b.HostPort); number > 0 { // not a range to choose from
						ports[[2]string{b.HostPort, protocol}] = true
					}
				}
			}
		}
		for port := range ports {
			v.probePort(c.host, port[0], port[1])
		}
	}
}

// portWords returns a port's name for a fact. It omits the number of a port that Docker has chosen, which differs between
// the sites.
func portWords(port string) string {
	if len(port) > len("9999") {
		return "ephemeral"
	}
	return port
}

func (v *survey) probePort(h *testhost.Server, port, protocol string) {
	reaches := " reaches port " + portWords(port) + "/" + protocol
	v.connect("outside"+reaches, v.router.Namespace(), protocol, h.Address(), port, true)
	v.connect("outside"+reaches+" by IPv6", v.router.Namespace(), protocol, ipv6Of(h), port, true)
	v.connect("host"+reaches, h.Machine.Namespace(), protocol, h.Address(), port, false)
	v.connect("loopback"+reaches, h.Machine.Namespace(), protocol, "127.0.0.1", port, false)
	for _, c := range v.running {
		v.connect(c.Name+reaches, c.namespace(), protocol, h.Address(), port, false)
	}
}

// survey returns the facts of both sites.
func (w *twins) survey(names []string) (bridge, overlay []string, _ error) {
	err := w.each(func(s *site) (err error) {
		if s.overlay {
			overlay, err = s.survey(names)
		} else {
			bridge, err = s.survey(names)
		}
		return err
	})
	return bridge, overlay, err
}

// differences returns the facts that only the bridge has, prefixed with "-", and the facts that only the overlay has,
// prefixed with "+".
func differences(bridge, overlay []string) (out []string) {
	for _, fact := range bridge {
		if !slices.Contains(overlay, fact) {
			out = append(out, "-"+fact)
		}
	}
	for _, fact := range overlay {
		if !slices.Contains(bridge, fact) {
			out = append(out, "+"+fact)
		}
	}
	return out
}

// without returns the lines that do not match a regular expression. An empty pattern removes nothing.
func without(lines []string, pattern string) []string {
	if pattern == "" {
		return lines
	}
	return slices.DeleteFunc(slices.Clone(lines), regexp.MustCompile(pattern).MatchString)
}

func wantNone(differences []string) error {
	if len(differences) == 0 {
		return nil
	}
	return errors.New("only on the bridge (-) or the overlay (+):\n" + strings.Join(differences, "\n"))
}
