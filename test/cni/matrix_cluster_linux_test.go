package cni

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// The addresses of the matrix's LAN. The router is also the outside client and the upstream DNS server.
const (
	hereAddress, thereAddress = "192.0.2.1", "192.0.2.2"
	routerAddress             = testhost.Router
	// siteName resolves to siteAddress, where the router answers on port 7 like a container.
	siteName, siteAddress = "files.example.org", "198.51.100.1"
)

// server is the program of every container, whose name is its $0. On port 7 it sends its name and then echoes, and on port 80 it
// serves its directory. It notes each signal in a file there, and goes on until the process on port 7 is killed.
const server = `serve='
mkdir -p /srv/$0; cd /srv/$0; busybox rm -f HUP TERM; echo $0 >$0.name; echo >healthy; echo >ready
trap "" HUP TERM
busybox httpd -f & http=$!
busybox nc -ll -p 7 -e busybox cat $0.name - & echo=$!
trap "echo >HUP" HUP
trap "echo >TERM" TERM
while kill -0 $echo 2>/dev/null; do wait $echo; done
kill -KILL $http'
`

// useRouterDNS makes the router a host's name server. /etc/resolv.conf may be a link into /run, which is empty on this host.
const useRouterDNS = `
echo nameserver ` + routerAddress + ` >$LAB/resolv.conf
resolv=$(readlink -m /etc/resolv.conf)
case $resolv in /run/*) install -D /dev/null $resolv ;; esac
mount --bind $LAB/resolv.conf $resolv
`

const startDaemon = `
dnet daemon --plugin dnet $dns &
until dnet version >/dev/null 2>&1; do sleep 0.1; done
`

// matrixCluster is two hosts. The first has the runtime under test. The second has three containers of dnet run: the client "far",
// the backend "spare", and "vault", which only policies open.
type matrixCluster struct {
	runtime     matrixRuntime
	age         age
	here, there *shell
	// outside is the router's namespace.
	outside string
	// near and far are the clients on each host. near is the container of the first scene.
	near, far caller
	// starting has an element for each container that is starting. Many at once make containerd time out on a busy machine.
	starting chan struct{}
	// diagnosing is held while doctor or why runs. They give the other host only seconds to answer, which is too little for several
	// at once on a busy machine.
	diagnosing sync.Mutex
}

func newMatrixCluster(t *testing.T, r matrixRuntime, network string, all []scene) *matrixCluster {
	prepare := r.prepare(t)
	testhost.Reserve(t, 2)
	c := &matrixCluster{
		runtime: r, outside: newSegment(t), starting: make(chan struct{}, 2),
		here: &shell{participant: participant{title: r.title}}, there: &shell{participant: participant{title: "the other host"}},
	}
	c.startRouter(t)
	for i, h := range []*shell{c.here, c.there} {
		h.open(t)
		h.plug(c.outside, i+1)
	}
	both := func(here, there string) {
		var group sync.WaitGroup
		group.Go(func() { c.here.do(here) })
		c.there.do(there)
		group.Wait()
		if t.Failed() {
			t.FailNow()
		}
	}
	ready := strings.Replace(hostReady, `"config": {`, `"config": {"Labels": {"origin": "image"}, `, 1) + useRouterDNS + server + verbs + "dns=\n"
	both("ADDRESS="+hereAddress+ready+prepare+startDaemon, "ADDRESS="+thereAddress+ready+connectDnet+startDaemon+"dnet cluster init")

	services, aliases := "", ""
	for _, s := range all {
		if s.port != 0 {
			services += fmt.Sprintf("dnet service create --publish %d:7 %s.app\n", s.port, aliasOf(s.container))
		}
		if s.port != 0 && !s.alone {
			aliases += " --alias " + aliasOf(s.container)
		}
	}
	both(joinCommand.FindString(c.there.log.String()), ":")
	both("dnet network create "+network+" app\n"+services+r.connect, `
		until dnet network inspect app >/dev/null 2>&1; do sleep 0.1; done
		start far afar; start vault safe; start spare reserve`+aliases)
	t.Cleanup(func() { c.here.do("clean_up") })
	c.age = age(fixture.Must[string](t)(c.here.try("age")))
	c.far = caller{"far", fixture.Must[string](t)(c.there.serverOf("far")) + "/ns/net"}
	for _, name := range []string{"vault", "spare"} {
		fixture.Must[string](t)(c.there.serverOf(name))
	}
	return c
}

func (c *matrixCluster) startRouter(t *testing.T) {
	run(t, c.outside, "ip", "address", "add", routerAddress+"/24", "dev", "segment")
	run(t, c.outside, "ip", "address", "add", siteAddress+"/32", "dev", "segment")
	kerneltest.Serve(t, c.outside, "site", 7)
	var packets net.PacketConn
	fixture.OK(t, kerneltest.Do(c.outside, func() (err error) {
		packets, err = net.ListenPacket("udp", routerAddress+":53")
		return err
	}))
	t.Cleanup(func() { _ = packets.Close() })
	upstream := &dns.Server{PacketConn: packets, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		reply := new(dns.Msg).SetReply(query)
		switch q := query.Question[0]; {
		case q.Name != dns.Fqdn(siteName):
			reply.Rcode = dns.RcodeNameError
		case q.Qtype == dns.TypeA:
			reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: q.Qclass}, A: net.ParseIP(siteAddress)}}
		}
		_ = w.WriteMsg(reply) // the client asks again
	})}
	go func() { _ = upstream.ActivateAndServe() }() // ends with the socket
}

// takes reports whether the runtime would start a container with the flags.
func (c *matrixCluster) takes(flags string) bool {
	_, err := c.here.try("takes " + flags)
	return err == nil
}

// aliasOf returns the alias of a scene's container.
func aliasOf(container string) string { return container + "s" }

// serverOf returns the directory in /proc of the process that listens on a container's port 7. It leads to the container's network
// namespace and files at less cost than a runtime's exec. It also prepares the server for many clients.
func (h *shell) serverOf(container string) (directory string, _ error) {
	want := strings.ReplaceAll("busybox nc -ll -p 7 -e busybox cat "+container+".name - ", " ", "\x00")
	err := testhost.Await(kerneltest.Limit, "the server of "+container, func() error {
		all, err := filepath.Glob(fmt.Sprintf("/proc/%d/root/proc/[0-9]*", h.process.Process.Pid))
		for _, directory = range all {
			arguments, _ := os.ReadFile(directory + "/cmdline") // the process may have ended
			if string(arguments) == want && listens(directory) {
				return raiseBacklog(directory, want)
			}
		}
		return errors.Join(err, errors.New("no such process"))
	})
	return directory, err
}

// listens tells the server from a child that it has just forked for a connection: only the server's parent is a shell.
func listens(directory string) bool {
	status, _ := os.ReadFile(directory + "/status") // empty if the process has ended
	_, rest, _ := strings.Cut(string(status), "PPid:\t")
	parent, _, _ := strings.Cut(rest, "\n")
	arguments, _ := os.ReadFile(filepath.Join(filepath.Dir(directory), parent, "cmdline"))
	return strings.Contains(string(arguments), "sh\x00-c\x00")
}

// subject is the container of a scene, during one of its checks.
type subject struct {
	*matrixCluster
	name, flags string
	port        int
	// process is the result of serverOf.
	process string
	// vipFound caches the result of vip.
	vipFound string
	// known is the result of the verb known_as.
	known string
	t     *testing.T
	// limited is true if the runtime is known not to keep the promise.
	limited bool
}

// start starts the container with the verb "start" or "again".
func (s *subject) start(verb string) (err error) {
	s.starting <- struct{}{}
	defer func() { <-s.starting }()
	if err := s.try(verb + " NAME ALIAS " + s.flags); err != nil {
		return err
	}
	if s.process, err = s.here.serverOf(s.name); err != nil {
		return err
	}
	s.known, err = s.here.try("known_as " + s.name)
	return err
}

// expand replaces NAME and ALIAS with those of the container.
func (s *subject) expand(text string) string {
	return strings.NewReplacer("NAME", s.name, "ALIAS", aliasOf(s.name)).Replace(text)
}

// named replaces what dnet calls the container, in full or as a short ID, with its name.
func (s *subject) named(text string) string {
	return strings.NewReplacer(s.known, s.name, cnm.ShortenID(s.known), s.name).Replace(text)
}

// try runs commands on the container's host, after expand.
func (s *subject) try(commands string) error {
	_, err := s.here.try(s.expand(commands))
	return err
}

// do is try for commands that the check presupposes. It returns their output.
func (s *subject) do(commands string) string {
	s.t.Helper()
	out, err := s.here.try(s.expand(commands))
	s.must(err)
	return out
}

// says returns a function that runs commands on a host, and fails unless their output has the words, whatever their status.
func (s *subject) says(h *shell, commands, words string) func() error {
	return func() error {
		if out, _ := h.try(s.expand(commands)); !strings.Contains(out, s.expand(words)) {
			return fmt.Errorf("%s does not say %q:\n%s", s.expand(commands), s.expand(words), out)
		}
		return nil
	}
}

// file returns the path of a file in the server's directory.
func (s *subject) file(name string) string { return filepath.Join(s.process, "cwd", name) }

// caller is where connections and queries come from.
type caller struct{ name, namespace string }

func (s *subject) itself() caller   { return caller{s.name, s.process + "/ns/net"} }
func (s *subject) outsider() caller { return caller{"an outside client", s.outside} }

// resolve returns the IPv4 addresses of a name.
func (c caller) resolve(name string) (addresses []string, _ error) {
	reply, err := fixture.Query(c.namespace, "udp", name, dns.TypeA)
	if err != nil {
		return nil, fmt.Errorf("%s asks for %s: %w", c.name, name, err)
	}
	for _, record := range reply.Answer {
		if a, is := record.(*dns.A); is {
			addresses = append(addresses, a.A.String())
		}
	}
	if len(addresses) == 0 {
		return nil, fmt.Errorf("%s cannot resolve %s: %s", c.name, name, dns.RcodeToString[reply.Rcode])
	}
	return addresses, nil
}

// route is a client's way to a server's port 7.
type route struct {
	caller
	// host is a name or an address.
	host string
	port int
}

func (c caller) to(host string) route { return route{c, host, 7} }

func (r route) String() string { return fmt.Sprintf("%s to %s:%d", r.name, r.host, r.port) }

const (
	// dropTime is how long a handshake must stay unanswered to count as dropped.
	dropTime = 500 * time.Millisecond
	// attemptTime is the timeout for a connection that is tried again if it fails.
	attemptTime = 3 * time.Second
)

func (r route) dial(timeout time.Duration) (conn net.Conn, err error) {
	addresses := []string{r.host}
	if net.ParseIP(r.host) == nil {
		if addresses, err = r.resolve(r.host); err != nil {
			return nil, err
		}
	}
	err = kerneltest.Do(r.namespace, func() (err error) {
		conn, err = net.DialTimeout("tcp", net.JoinHostPort(addresses[0], fmt.Sprint(r.port)), timeout)
		return err
	})
	return conn, err
}

// call is an open connection.
type call struct {
	route
	conn net.Conn
	// server is the name of who answered.
	server string
}

func (r route) call(timeout time.Duration) (call, error) {
	conn, err := r.dial(timeout)
	if err != nil {
		return call{}, fmt.Errorf("%v: %w", r, err)
	}
	_ = conn.SetDeadline(time.Now().Add(timeout)) // fails only on a closed connection
	line, err := bufio.NewReader(conn).ReadString('\n')
	if line == "" {
		return call{}, errors.Join(fmt.Errorf("%v: %w", r, err), conn.Close())
	}
	return call{r, conn, strings.Fields(line)[0]}, nil
}

// echo sends a byte, and waits until it comes back.
func (c call) echo() error {
	_ = c.conn.SetDeadline(time.Now().Add(kerneltest.Limit)) // fails only on a closed connection
	_, err := c.conn.Write([]byte{'?'})
	if err == nil {
		_, err = io.ReadFull(c.conn, make([]byte, 1))
	}
	if err != nil {
		return fmt.Errorf("the open connection of %v: %w", c.route, err)
	}
	return nil
}

// reaches makes one connection, and fails unless the named server answers.
func (r route) reaches(server string) error {
	c, err := r.call(attemptTime)
	if err != nil {
		return err
	}
	if c.server != server {
		err = fmt.Errorf("%v: %s answers", r, c.server)
	}
	return errors.Join(err, c.conn.Close())
}

// dropped fails unless a connection times out.
func (r route) dropped() error {
	conn, err := r.dial(dropTime)
	if err == nil {
		return errors.Join(fmt.Errorf("%v: connects", r), conn.Close())
	}
	if timeout := (*net.OpError)(nil); errors.As(err, &timeout) && timeout.Op == "dial" && timeout.Timeout() {
		return nil
	}
	return err
}

// refused fails unless a connection gets a reset.
func (r route) refused() error {
	conn, err := r.dial(dropTime)
	if err == nil {
		return errors.Join(fmt.Errorf("%v: connects", r), conn.Close())
	}
	if errors.Is(err, syscall.ECONNREFUSED) {
		return nil
	}
	return err
}

// denied fails unless a connection is refused or dropped. Some kernels cannot refuse one to a neighbour.
func (r route) denied() error {
	if err := r.dropped(); !errors.Is(err, syscall.ECONNREFUSED) {
		return err
	}
	return nil
}

// each returns a function that tries something on all routes at once.
func each(routes []route, try func(route) error) func() error {
	return func() error {
		errs := make([]error, len(routes))
		var group sync.WaitGroup
		for i, r := range routes {
			group.Go(func() { errs[i] = try(r) })
		}
		group.Wait()
		return errors.Join(errs...)
	}
}

// answeredBy returns a function that fails unless the named server answers on all routes.
func answeredBy(server string, routes ...route) func() error {
	return each(routes, func(r route) error { return r.reaches(server) })
}
