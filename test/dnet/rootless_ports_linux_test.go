package dnet

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// A rootless daemon serves each port that it accepts, only where it is published, and hides the machine's loopback.
func TestRootlessPorts(t *testing.T) {
	beside(t, 1)
	l, log, m := kerneltest.NewLan(t), &kerneltest.Log{}, &machine{t: t}
	l.Route(t, "", "0.0.0.0/0", kerneltest.NeighborIPv4, kerneltest.LanLink)
	kerneltest.Serve(t, l.Neighbor, "router", 7000)
	stop, err := kerneltest.StartServer(l.Host, "loopback", "127.0.0.1:7000")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	const dnsmasq = "dnsmasq -d -R -h -C /dev/null -A /outside.test/198.51.100.7"
	start(t, l.Neighbor, strings.Fields(dnsmasq)...)
	start(t, l.Host, strings.Fields(dnsmasq+" -z -a 127.0.0.53")...)
	in := typist(t, l.Host, log)
	typed := 0
	want := func(command, text string) {
		t.Helper()
		typed++
		from, end := len(log.String()), fmt.Sprint("done", typed, "\n")
		if _, err := fmt.Fprintf(in, "{ %s; } </dev/null || echo failed; echo %s", command, end); err != nil {
			t.Fatal(err)
		}
		m.await(command, func() error {
			if !strings.Contains(log.String(), end) {
				return fmt.Errorf("no %q", end)
			}
			return nil
		}, log)
		if got := log.String()[from:]; !strings.Contains(got, text) {
			t.Errorf("%s: no %q in\n%s", command, text, got)
		}
	}
	want("dnet daemon 2>log & until dnet network ls 2>/dev/null; do sleep 0.1; done", "bridge")
	publish := "dnet run -d --name dns -p 0.0.0.0:8080:53 -p 8080:53/udp -p 127.0.0.1:8081:53 -p 127.0.0.1:8081:53/udp " +
		"-p 192.0.2.1:8082:53 -p 192.0.2.1:8082:53/udp -- " + dnsmasq
	dig := func(from, protocol, address, port string) error {
		return kerneltest.Do(from, exec.Command("dig", protocol, "+tries=1", "+time=1", "@"+address, "-p", port, "outside.test").Run)
	}
	for _, command := range []string{publish, "dnet rm -f dns; " + publish} {
		want(command+" && echo started", "started")
		for _, protocol := range []string{"+tcp", "+notcp"} {
			for _, way := range [][3]string{{l.Remote, "192.0.2.1", "8080"}, {l.Host, "127.0.0.1", "8080"}, {l.Host, "127.0.0.1", "8081"}, {l.Remote, "192.0.2.1", "8082"}} {
				m.await(fmt.Sprint(protocol, way), func() error { return dig(way[0], protocol, way[1], way[2]) }, log)
			}
			if dig(l.Neighbor, protocol, "192.0.2.1", "8081") == nil {
				t.Errorf("%s: the LAN reaches a port that is published at 127.0.0.1", protocol)
			}
		}
	}
	want("dnet run -- curl -s -m 20 telnet://192.0.2.2:7000", "router")
	want("dnet run -- curl -s -m 20 telnet://172.17.0.1:7000", "failed")
	want("dnet run -- sh -c 'sysctl -q net.ipv4.conf.eth0.route_localnet=1 && ip addr flush lo && echo routed && curl -s -m 1 telnet://127.0.0.1:7000'", "routed\nfailed")
	want("dnet run --dns 192.0.2.2 -- dig +short outside.test", "198.51.100.7")
	want("dnet run -- dig +short outside.test", "198.51.100.7") // through the machine's 127.0.0.53
	want("dnet run -p 80:80 -- true", "ip_unprivileged_port_start")
	want("dnet run -p 7000:80/udp -- true", "already allocated")
	want("dnet run -p 8090:80/sctp -- true", "only TCP and UDP")
	want("dnet run --service web --publish-service 8091:80 -- true", "without root, services cannot be published")
	if _, err := kerneltest.Ask(l.Host, "tcp", "127.0.0.1:7000", kerneltest.Limit); err != nil {
		t.Errorf("the server at the machine's loopback: %v", err)
	}
}
