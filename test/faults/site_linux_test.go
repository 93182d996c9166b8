package faults

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

const (
	// limit bounds the wait for a condition. It exceeds the 90 s for which a lost host cannot be removed.
	limit = 150 * time.Second
	// findingLimit bounds the wait for the effect of a fault.
	findingLimit = 45 * time.Second
	// internet is an address of the router that hosts reach only by their default route. It has a web server and a name server.
	internet = "198.51.100.1"
	// nameServer starts a DNS server that has no upstream server.
	nameServer = "dnsmasq --conf-file=/dev/null --user=root --pid-file= --no-resolv --no-hosts --bind-interfaces --address=/#/ --address=/example.org/" + internet
	// programs is where a host has dnet's programs, and dataDir where its daemon keeps its state.
	programs, dataDir = testhost.ProgramsDir, "/var/lib/libnetwork"
)

// layout describes a site.
type layout struct {
	name  string
	hosts int
	// docker runs the containers with Docker instead of dnet run.
	docker bool
	// disk puts the last host's data directory on a disk of its own.
	disk bool
	// programs, if set, is the directory of another release.
	programs string
}

// site is a cluster on a LAN of its own. All sites have the overlay network "shop" with these containers:
//
//	client  on host 1
//	db      on host 2, behind a policy that admits only the client's TCP, and so no pings
//	www     on host 2, the backend of the service "web", which is published at port 8080
//	cache   on the last host
type site struct {
	layout
	// hosts[0] is the router, which is also the provider's firewall and the outside client. The others have their numbers.
	hosts []*host
}

// host is a machine of a site.
type host struct {
	*testhost.Server
	site *site
	disk *testhost.Disk // nil unless the layout gives it one
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// open builds the site. Whether or not that succeeds, the caller must call close.
func (s *site) open(t testing.TB) {
	router := s.install(t, testhost.ServerConfig{Name: "router"})
	var err error
	router.Machine, err = testhost.BootRouter()
	check(t, err)
	router.Run(t, `ip address add `+internet+`/32 dev lo; busybox httpd -h `+router.Dir+`/www
		`+nameServer+` --listen-address `+testhost.Router+` --listen-address `+internet)
	var servers []*testhost.Server
	for number := 1; number <= s.layout.hosts; number++ {
		h := s.install(t, testhost.ServerConfig{Name: fmt.Sprint("host", number), Number: number, Router: router.Machine, Programs: cmp.Or(s.programs, binaries.Dir(t)), Docker: s.docker})
		if s.docker {
			h.DnetFlags = "--plugin dnet"
		}
		check(t, h.PowerOn())
		servers = append(servers, h.Server)
	}
	check(t, testhost.FormCluster(servers...))
	s.hosts[1].Run(t, `dnet network create --driver overlay shop; dnet service create --publish 8080:80 web.shop
		dnet policy create db.shop --to app=db --from app=client --port 80; dnet cluster wait --timeout 2m`)
	for _, h := range s.hosts[1:] {
		if s.docker {
			check(t, h.AwaitDocker())
			h.Run(t, `mkdir -p /run/image/bin; cp "$(command -v busybox)" /run/image/bin; cp -r /var/lib/www /run/image
				tar -C /run/image -c . | docker import --change 'ENV PATH=/bin' - box
				docker network create -d dnet --ipam-driver null -o network=shop shop`)
		}
		h.startContainers(t)
	}
}

func (s *site) close(t testing.TB) {
	for _, h := range slices.Backward(s.hosts) {
		if h.disk != nil {
			check(t, errors.Join(h.disk.Resume(), h.PowerOff(), h.disk.Close()))
		}
		check(t, h.Remove())
	}
}

// report logs the end of each daemon's log.
func (s *site) report(t *testing.T) {
	for _, h := range s.hosts {
		t.Log(h.Logs())
	}
}

// install adds a host. The page that it serves is longer than one packet, so a download fails if the path's MTU is too
// small.
func (s *site) install(t testing.TB, config testhost.ServerConfig) *host {
	server, err := testhost.Install(config)
	check(t, err)
	h := &host{Server: server, site: s}
	h.Limit, s.hosts = limit, append(s.hosts, h)
	check(t, h.Write("www/index.html", strings.Repeat("hello\n", 1000)))
	if s.disk && h.Number == s.layout.hosts {
		h.disk, err = testhost.MountDisk(filepath.Join(h.Dir, filepath.Base(dataDir)))
		check(t, err)
	}
	return h
}

// startContainers starts the host's share of the site's containers.
func (h *host) startContainers(t testing.TB) {
	switch h.Number {
	case 1:
		h.Run(t, h.server("client", "--label app=client"))
	case 2:
		h.Run(t, h.server("db", "--label app=db"))
		h.Run(t, h.server("www", map[bool]string{false: "--service web", true: "--label dnet.service=web"}[h.site.docker]))
	}
	if h.Number == h.site.layout.hosts {
		h.Run(t, h.server("cache", ""))
	}
}

// server returns the command that starts a web server on the network shop.
func (h *host) server(name, flags string) string {
	if h.site.docker {
		return fmt.Sprintf("docker run -d --network shop --name %s %s box busybox httpd -f -h /www", name, flags)
	}
	return fmt.Sprintf("dnet run -d --network shop --name %s %s -- busybox httpd -f -h /var/lib/www", name, flags)
}

// shiftClock restarts the host's daemon and etcd member with a wall clock that is off by the given time. No namespace has a wall
// clock of its own, so the host runs copies of the programs, with another epoch in the code of time.Now.
func (h *host) shiftClock(t *testing.T, by time.Duration) {
	if runtime.GOARCH != "amd64" {
		t.Skip("only the code for amd64 has the epoch as one constant")
	}
	epoch := -time.Date(1885, 1, 1, 0, 0, 0, 0, time.UTC).Unix() // time.Now counts seconds from that year
	right, wrong := binary.LittleEndian.AppendUint32(nil, uint32(epoch)), binary.LittleEndian.AppendUint32(nil, uint32(epoch+int64(by.Seconds())))
	h.Run(t, "rm -rf /opt/*; cp -s "+programs+"/* /opt; rm /opt/dnetd /opt/dnet-store")
	for _, name := range []string{"dnetd", "dnet-store"} {
		code, err := os.ReadFile(filepath.Join(binaries.Dir(t), name))
		check(t, err)
		if count := bytes.Count(code, right); count != 1 {
			t.Fatalf("%s has the epoch of time.Now %d times, want once", name, count)
		}
		check(t, os.WriteFile(h.Machine.File("/opt/"+name), bytes.Replace(code, right, wrong, 1), 0o755))
	}
	check(t, h.StopDnet(syscall.SIGTERM))
	check(t, h.StartDnet("/opt"))
}
