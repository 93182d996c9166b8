package nft_test

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

// newHeldPair returns the namespaces of a client and of a server with the addresses 10.0.0.2 and fd00::2, which listens at port 80.
func newHeldPair(t *testing.T) (client, server string) {
	s := newScratch(t, nft.Options{})
	client, server = kerneltest.NewNamespace(t), kerneltest.NewNamespace(t)
	s.run("ip", "link", "add", "eth0", "netns", client, "type", "veth", "peer", "name", "eth0", "netns", server)

	for space, host := range map[string]string{client: "1", server: "2"} {
		s.run("nsenter", "--net="+space, "sh", "-c", "ip link set lo up && ip link set eth0 up && "+
			"ip address add 10.0.0."+host+"/24 dev eth0 && ip address add fd00::"+host+"/64 dev eth0 nodad")
	}
	kerneltest.Serve(t, server, "server", 80)

	return client, server
}

// wantAttempt checks whether a connection "opens", "is refused" or "waits".
func wantAttempt(t *testing.T, from, to, want string) {
	t.Helper()

	patience := 10 * time.Second
	if want == "waits" { // a local answer comes within the system call
		patience = 50 * time.Millisecond
	}
	err := kerneltest.Do(from, func() error {
		conn, err := (&net.Dialer{Timeout: patience}).DialContext(context.Background(), "tcp", to)
		if err == nil {
			err = conn.Close()
		}
		return err
	})

	got := "waits"
	if err == nil {
		got = "opens"
	} else if errors.Is(err, syscall.ECONNREFUSED) {
		got = "is refused"
	}
	if got != want {
		t.Errorf("a connection to %s %s (%v), want: %s", to, got, err, want)
	}
}

func TestHeldPorts(t *testing.T) {
	client, server := newHeldPair(t)
	hold := func(onHost, closed bool, life time.Duration, addresses ...string) {
		t.Helper()

		table := nft.HeldPorts{Table: "libnetwork-replacing", OnHost: onHost}
		for _, address := range addresses {
			table.Ports = append(table.Ports, netstate.HeldPort{Address: netip.MustParseAddrPort(address), Closed: closed, Until: time.Now().Add(life)})
		}
		if err := kerneltest.Do(server, func() error {
			closeSocket, err := table.Write()
			if present, _ := table.Present(); err == nil && !present {
				err = errors.New("the table is not present")
			}
			if err != nil {
				return err
			}
			return closeSocket()
		}); err != nil {
			t.Fatal(err)
		}
	}

	for _, host := range []string{"10.0.0.2", "[fd00::2]"} {
		hold(false, false, time.Minute, "0.0.0.0:80", "0.0.0.0:81")
		wantAttempt(t, client, host+":80", "opens")
		wantAttempt(t, client, host+":81", "waits")
		wantAttempt(t, client, host+":82", "is refused")
		wantAttempt(t, server, host+":81", "is refused")

		hold(false, true, time.Minute, "0.0.0.0:80")
		wantAttempt(t, client, host+":80", "waits")
		wantAttempt(t, server, host+":80", "opens")

		hold(true, true, time.Minute, host+":80")
		wantAttempt(t, server, host+":80", "waits")
		wantAttempt(t, server, "127.0.0.1:80", "opens")

		hold(true, true, -time.Millisecond, "0.0.0.0:80", "0.0.0.0:81")
		wantAttempt(t, client, host+":80", "opens")
		wantAttempt(t, client, host+":81", "is refused")
	}
}

func TestHeldVIP(t *testing.T) {
	client, _ := newHeldPair(t)
	vip := netip.MustParseAddr("10.0.0.200")

	var was map[netip.Addr][]netip.Addr
	lead := func(backends ...netip.Addr) {
		balance := nft.Balance{Table: "libnetwork-services", Was: was, Targets: map[netip.Addr][]netip.Addr{vip: backends}}
		was = balance.Targets
		if _, err := applyIn(client, balance); err != nil {
			t.Error(err)
		}
	}

	lead()
	wantAttempt(t, client, "10.0.0.200:80", "is refused")
	lead(netstate.HeldBackends(vip)...)
	wantAttempt(t, client, "10.0.0.200:80", "waits")

	led := make(chan struct{})
	time.AfterFunc(100*time.Millisecond, func() {
		defer close(led)
		lead(netip.MustParseAddr("10.0.0.2"))
	})
	wantAttempt(t, client, "10.0.0.200:80", "opens") // by its second SYN
	<-led
}
