package deploy

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/pages"
	"github.com/docker/libnetwork/test/fixture/testhost"
	"github.com/docker/libnetwork/test/stats"
)

var rounds = flag.Int("rounds", 10, "twice the rounds of BenchmarkGoalSite, and a quarter of those of BenchmarkGoalStartWithVIPs")

var docs = flag.String("docs", "", "the `directory` of the manual, whose table BenchmarkGoalSite replaces")

// nginxScript creates the image "nginx" from this machine's program, with a page of 20 kB. A client's connection
// carries 20 requests.
const nginxScript = `mkdir /run/nginx; cd /run/nginx; mkdir -p etc www tmp var/lib/nginx var/log/nginx
	cp -L --parents /usr/sbin/nginx $(ldd /usr/sbin/nginx | grep -o '/[^ ]*') .
	echo root:x:0:0::/:/ >etc/passwd; echo root:x:0: >etc/group; head -c 20000 /dev/urandom >www/index.html
	common='user root; daemon off; pid /tmp/pid; events {} http { access_log off; keepalive_requests 20;'
	echo "$common server { listen 80; root /www; keepalive_requests 100; } }" >etc/app.conf
	echo "$common upstream up { server app:80; keepalive 32; } server { listen 80;
		location / { proxy_pass http://up; proxy_http_version 1.1; proxy_set_header Connection ''; } } }" >etc/proxy.conf
	tar -c . | docker import - nginx`

// siteCost sums up what the requests to one deployment of the site have cost.
type siteCost struct {
	entries []*host
	port    int
	// limit is the highest allowed ratio to the CPU time of plain Compose.
	limit float64

	requests, ticks, bytes float64
	// served has the bytes that each host's application has sent.
	served [3]float64
}

func findNumber(b *testing.B, pattern string, text []byte) float64 {
	match := regexp.MustCompile(pattern).FindSubmatch(text)
	if match == nil {
		b.Errorf("no %q in:\n%s", pattern, text)
		return 0
	}
	number, _ := strconv.ParseFloat(string(match[1]), 64) // the patterns match digits
	return number
}

// busyTicks returns the CPU time of the whole machine.
func busyTicks(b *testing.B) (sum float64) {
	stat, err := os.ReadFile("/proc/stat")
	check(b, err)
	for _, column := range []int{1, 2, 3, 6, 7} { // user, nice, system, irq and softirq
		sum += findNumber(b, fmt.Sprintf(`^cpu(?: +(\d+)){%d}`, column), stat)
	}
	return sum
}

func runNft(b *testing.B, commands string) []byte {
	out, err := exec.Command("nft", commands).Output()
	check(b, err)
	return out
}

func bytesBetweenHosts(b *testing.B) float64 {
	return findNumber(b, `bytes (\d+)`, runNft(b, "list table bridge count"))
}

// sendRequests sends requests to all entries at once, for two seconds, and returns their number.
func (c *siteCost) sendRequests(b *testing.B) float64 {
	var requests atomic.Int64
	check(b, testhost.Together(c.entries, func(h *host) error {
		out, err := exec.Command("wrk", "-t1", "-c12", "-d2", fmt.Sprintf("http://%s:%d/", h.Address(), c.port)).Output()
		if strings.Contains(string(out), "Non-2xx") {
			b.Errorf("requests have failed:\n%s", out)
		}
		requests.Add(int64(findNumber(b, `([1-9]\d*) requests in`, out)))
		return err
	}))

	return float64(requests.Load())
}

// takeTurn measures one call of sendRequests.
func (c *siteCost) takeTurn(b *testing.B) {
	c.bytes -= bytesBetweenHosts(b)
	c.ticks -= busyTicks(b)
	c.requests += c.sendRequests(b)
	c.ticks += busyTicks(b)
	c.bytes += bytesBetweenHosts(b)
}

// takeSteadyTurn is takeTurn after the hosts have had time to count the clients. It also notes which application has served them.
func (c *siteCost) takeSteadyTurn(b *testing.B, hosts []*host) {
	const readCounters = `cat /proc/$(cat /run/app.pid)/net/dev`
	addServed := func(sign float64) {
		for i, h := range hosts {
			c.served[i] += sign * findNumber(b, `eth0:(?: *\d+ ){8} *(\d+)`, []byte(h.Run(b, readCounters)))
		}
	}

	addServed(-1)
	c.sendRequests(b)
	c.takeTurn(b)
	addServed(1)
}

// report compares the cost with that of plain Compose, and with the limits.
func (c *siteCost) report(b *testing.B, name string, plain *siteCost) {
	const limitShare = 45

	cpu := (c.ticks / c.requests) / (plain.ticks / plain.requests)
	b.ReportMetric(cpu, name+"-cpu-ratio")
	b.ReportMetric(c.bytes/c.requests, name+"-B/request")
	b.Logf("%s: %.2f of plain Compose's CPU time, and %.0f bytes between hosts", name, cpu, c.bytes/c.requests)
	if cpu > c.limit {
		b.Errorf("%s: %.2f of plain Compose's CPU time; the limit is %.2f", name, cpu, c.limit)
	}

	if total := c.served[0] + c.served[1] + c.served[2]; total > 0 {
		share := 100 * slices.Max(c.served[:]) / total
		b.ReportMetric(share, name+"-busiest-%")
		b.Logf("%s: the busiest application has served %.0f %%", name, share)
		if share > limitShare {
			b.Errorf("%s: one application has served %.0f %% of the requests; the limit is %d %%", name, share, limitShare)
		}
	}
}

// tableRow returns the cost as a row of the manual's table.
func (c *siteCost) tableRow(title string, plain *siteCost) string {
	share := ""
	if total := c.served[0] + c.served[1] + c.served[2]; total > 0 {
		share = fmt.Sprintf("%.0f %%", 100*slices.Max(c.served[:])/total)
	}
	return fmt.Sprintf("| %s | %.2f | %.0f | %s |\n", title, (c.ticks/c.requests)/(plain.ticks/plain.requests), c.bytes/c.requests, share)
}

// BenchmarkGoalSite measures a request to nginx in front of an application, on three hosts: with clients at all hosts, with
// all clients at one, and with prefer-local. The baseline is plain Compose on a host without dnet.
func BenchmarkGoalSite(b *testing.B) {
	const limitLocalBytes = 100

	p := project{newFleet(b, 3), b, "proxied"}
	p.fleet[0].Run(b, nginxScript)
	hosts := []string{"host1 app proxy", "host2 app proxy", "host3 app proxy"}
	p.place(hosts...)
	p.run("PORT=8081 dnet compose -p spread up")
	p.place(append(hosts, "service app: prefer-local", "service proxy: prefer-local")...)
	p.run("PORT=8082 dnet compose -p near up")

	alone := testhost.NewServer(b, testhost.ServerConfig{Name: "alone", Number: 4, Docker: true})
	check(b, os.CopyFS(filepath.Join(alone.Dir, "plain"), os.DirFS("testdata/proxied")))
	check(b, alone.PowerOn())
	check(b, alone.AwaitDocker())
	alone.Run(b, nginxScript)
	alone.Run(b, "cd /var/lib/plain; PORT=8080 '"+os.Getenv("LIBNETWORK_COMPOSE")+"/docker-compose' up --detach")
	alone.Await(b, "busybox wget -qO /dev/null 127.0.0.1:8080")

	runNft(b, "add table bridge count; add chain bridge count c { type filter hook forward priority 0; counter; }")
	b.Cleanup(func() { runNft(b, "delete table bridge count") })

	for _, h := range p.fleet {
		h.Run(b, `docker inspect --format '{{.State.Pid}}' $(docker ps --quiet --filter name=spread-app) >/run/app.pid`)
	}

	first := p.fleet[0]
	plain := &siteCost{entries: []*host{alone, alone, alone}, port: 8080}
	atAll := &siteCost{entries: p.fleet, port: 8081, limit: 1.3}
	atOne := &siteCost{entries: []*host{first, first, first}, port: 8081, limit: 3.9}
	near := &siteCost{entries: p.fleet, port: 8082, limit: 1.1}
	for b.Loop() {
		for range (*rounds + 1) / 2 {
			// The other deployments' turns give the hosts time to forget where the last clients have arrived.
			for _, c := range []*siteCost{atAll, atOne} {
				c.takeSteadyTurn(b, p.fleet)
				plain.takeTurn(b)
				near.takeTurn(b)
			}
		}
	}

	b.ReportMetric(0, "ns/op")
	atAll.report(b, "all-hosts", plain)
	atOne.report(b, "one-host", plain)
	near.report(b, "prefer-local", plain)
	if bytes := near.bytes / near.requests; bytes >= limitLocalBytes {
		b.Errorf("prefer-local: %.0f bytes between hosts for each request; the limit is under %d", bytes, limitLocalBytes)
	}

	if *docs != "" {
		pages.ReplaceTable(b, *docs+"/performance.md", "| For each request | CPU time | Bytes between hosts | Busiest replica's share |\n|---|---|---|---|\n"+
			atAll.tableRow("Clients at all hosts", plain)+atOne.tableRow("All clients at one host", plain)+near.tableRow("Clients at all hosts, with `prefer-local`", plain))
	}
}

// BenchmarkGoalStartWithVIPs times "docker run" on a network with a service, against the previous release. Each release
// has a host, and they take turns. A third host leads etcd, so that neither has that advantage.
func BenchmarkGoalStartWithVIPs(b *testing.B) {
	const limit = 1.05

	previous := binaries.Previous(b)
	f := newFleet(b, 3, func(h *host) { install(b, h, previous) })
	upgrade(b, f[2])
	for _, h := range f[1:] {
		image(b, h, "box", "one")
		h.Run(b, `docker network create -d dnet --ipam-driver null -o driver=overlay -o network=shop shop
			docker run --detach --network shop --label dnet.service=web box; dnet cluster wait`)
	}

	timeStart := func(h *host) float64 {
		began := time.Now()
		id := h.Run(b, "docker run --detach --network shop box")
		seconds := time.Since(began).Seconds()
		h.Run(b, "docker rm --force "+id)
		return seconds
	}

	var ratios []float64
	for b.Loop() {
		for range 4 * *rounds {
			before := timeStart(f[1])
			ratios = append(ratios, timeStart(f[2])/before)
		}
	}

	ratio := stats.Median(ratios)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ratio, "ratio")
	if ratio > limit {
		b.Errorf("a start takes %.2f of the previous release's time; the limit is %.2f", ratio, limit)
	}
}
