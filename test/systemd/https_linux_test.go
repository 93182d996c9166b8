package systemd

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/util/backoff"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

const (
	httpsGuide    = "docs/guides/https.md"
	clusterSocket = "/run/libnetwork/docker-api/docker.sock"
	onSocket      = "docker -H unix://" + clusterSocket + " "
)

// site is a cluster of three Docker hosts, ready for the HTTPS guide's recipe for Traefik.
type site struct {
	reader
	ca *authority
}

func newSite(t *testing.T) site {
	s := site{reader: newReader(t, newCluster(t, "LIBNETWORK_DEB", "docker", "docker", "docker"))}
	s.ca = newAuthority(t, s.reader)
	s.ca.point(t, s.hosts[0].address)
	s.installSSH(t)
	s.follow(t, "Install")
	s.follow(t, "Create the cluster")
	for _, h := range s.hosts {
		h.Run(t, "echo nameserver "+testhost.Router+" >/etc/resolv.conf; dnet setup docker --restart")
	}
	s.awaitMembers(t)
	t.Cleanup(func() {
		if t.Failed() && s.hosts[0].nspawn != nil {
			out, _ := s.hosts[0].try("docker ps -aq | xargs -n 1 docker logs --tail 30")
			t.Log(out)
		}
	})
	return s
}

// browser returns a function that requests the site, trusting only the CA, and returns the backend's name.
func (s site) browser(t *testing.T) func() (string, error) {
	root, err := os.ReadFile(s.ca.file("root.crt"))
	check(t, err)
	config := &tls.Config{ServerName: siteName, RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(root)
	// Use one connection, as a browser does. A new TLS handshake for each waiting request would keep a busy proxy from
	// catching up.
	c := &http.Client{Timeout: requestLimit, Transport: &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: true, MaxConnsPerHost: 1}}
	t.Cleanup(c.CloseIdleConnections)
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+*s.ca.site.Load(), nil)
	check(t, err)
	request.Host = siteName
	return func() (string, error) {
		reply, err := c.Do(request)
		if err != nil {
			return "", err
		}
		defer reply.Body.Close() //nolint:errcheck // read only
		body, err := io.ReadAll(reply.Body)
		if reply.StatusCode != http.StatusOK {
			err = fmt.Errorf("status %d", reply.StatusCode)
		}
		return strings.TrimSpace(string(body)), err
	}
}

// awaitRouted waits until Traefik balances over the web containers of some hosts, with no failure.
func (s site) awaitRouted(t *testing.T, hosts ...*host) {
	t.Helper()
	var want []string
	for _, h := range hosts {
		h.Await(t, "docker exec shop-web-1 true")
		want = append(want, strings.Fields(h.Run(t, "docker ps -q -f label=traefik.enable"))...)
	}
	slices.Sort(want)
	get := s.browser(t)
	await(t, "Traefik's routes", func() (err error) {
		answers := make([]string, 20)
		for i := 0; i < len(answers) && err == nil; i++ {
			answers[i], err = get()
		}
		if err != nil {
			return err
		}
		return balanced(answers, want)
	})
}

// failuresDuring requests the site at a steady rate while an action runs, and counts the failed requests.
func (s site) failuresDuring(t *testing.T, what string, happen func()) int64 {
	var failures, requests atomic.Int64
	var done atomic.Bool
	var group sync.WaitGroup
	get := s.browser(t)
	capture := startCapture(t, s.hosts)
	defer capture.Stop()
	group.Go(func() {
		for !done.Load() && backoff.Sleep(t.Context(), requestPause) == nil {
			requests.Add(1)
			group.Go(func() {
				began := time.Now()
				if _, err := get(); err != nil {
					failures.Add(1)
					_ = capture.Lost(began, err) // the capture reports it if the test fails
				}
			})
		}
	})
	happen()
	done.Store(true)
	group.Wait()
	t.Logf("%s: %d of %d requests failed", what, failures.Load(), requests.Load())
	return failures.Load()
}

// startPrometheus runs Prometheus as the user nobody, like its official image. Its targets include a Docker and a podman
// container on a one_interface network, for which Docker itself reports no exposed ports.
func (s site) startPrometheus(t *testing.T) {
	first, second, third := s.hosts[0], s.hosts[1], s.hosts[2]
	s.ca.pullTool(t, first, "prometheus", `ENTRYPOINT ["prometheus", "--storage.tsdb.path=/tmp/data", "--config.file=/prometheus.yml"]`)
	first.write(t, "prometheus.yml", []byte(`{global: {scrape_interval: 2s}, scrape_configs: [{job_name: all,
  docker_sd_configs: [{host: "unix:///var/run/docker.sock", refresh_interval: 2s, filters: [{name: label, values: ["scrape=a,b"]}]}],
  relabel_configs: [{source_labels: [__meta_docker_container_label_dnet_host, __meta_docker_network_name, __meta_docker_port_private], target_label: place}]}]}`))
	const network = "docker network create -d dnet --ipam-driver null -o driver=overlay -o network=flat -o one_interface=true metrics; "
	const exporter = ` --name exporter --restart always --label scrape=a,b --expose 9100 -e PASSWORD=hunter2 -v /etc/hostname:/hunter2:ro redis \
		sh -c 'echo hunter2 1 >/tmp/metrics; exec httpd -f -p 9100 -h /tmp'`
	first.Run(t, network+"docker run -d --name prometheus --restart always --user 65534 --network metrics -v /root/prometheus.yml:/prometheus.yml -v "+
		clusterSocket+":/var/run/docker.sock:ro prometheus")
	third.Run(t, network+"docker run -d --network metrics"+exporter)
	second.runtime = "podman"
	second.pull(t, "redis", `CMD ["sh"]`, "SIGTERM")
	second.runtime = "docker"
	second.Run(t, "dnet setup podman --restart; podman network create -d dnet flat; podman run -d --network flat"+exporter)
}

// awaitScraped waits until Prometheus has exactly these targets, and they are up.
func (s site) awaitScraped(t *testing.T, places ...string) {
	t.Helper()
	s.hosts[0].Await(t, fmt.Sprintf(`docker exec prometheus wget -q -O - http://127.0.0.1:9090/api/v1/targets | tee targets
		[ "$(grep -o '"place":"[^"]*' targets | cut -d '"' -f 4 | sort | xargs)" = %q ]; [ "$(grep -o '"health":"up"' targets | wc -l)" = %d ]`,
		strings.Join(places, " "), len(places)))
}

// TestTraefik runs the HTTPS guide's recipe for Traefik, and checks that Traefik, Prometheus and Docker's CLI see changes in
// the cluster.
func TestTraefik(t *testing.T) {
	const onSecond, onThird = "host2;flat;9100", "host3;metrics;9100"
	s := newSite(t)
	first, second, third := s.hosts[0], s.hosts[1], s.hosts[2]
	s.ca.pullTool(t, first, "traefik", `ENTRYPOINT ["traefik"]`)
	s.followPage(t, httpsGuide, "Traefik")
	s.awaitRouted(t, s.hosts...)
	s.startPrometheus(t)
	s.awaitScraped(t, onSecond, onThird)

	stage(t, "Docker's CLI", func(t *testing.T) {
		out := first.Run(t, onSocket+"version; "+onSocket+"ps --no-trunc; "+onSocket+"network ls; "+onSocket+"network inspect metrics; "+onSocket+"ps -q | xargs "+onSocket+"inspect")
		if strings.Contains(out, "hunter2") || !strings.Contains(out, `"scrape": "a,b"`) || !strings.Contains(out, "(healthy)") {
			t.Errorf("want labels and health, and no environment, command or mount:\n%s", out)
		}
		for _, command := range []string{"stop shop-web-1", "logs shop-web-1", "exec shop-web-1 true", "cp shop-web-1:/etc/passwd .", "run nginx", "images"} {
			if out, err := first.try(onSocket + command); err == nil {
				t.Errorf("%s succeeds: %s", command, out)
			}
		}
		t.Log("ms from a start to its event:", first.Run(t, `started=$(ssh host3 docker inspect -f {{.State.StartedAt}} exporter)
			at=$(`+onSocket+`events --since 1h --until 0s -f container=exporter -f label=dnet.host=host3 -f event=start --format {{.TimeNano}} | grep .)
			echo $(((at - $(date -d $started +%s%N)) / 1000000))`))
	})
	var acrossHosts int64
	stage(t, "update", func(t *testing.T) { acrossHosts = s.update(t, "dnet compose up", s.hosts...) })
	stage(t, "restart, crash and upgrade of the daemon", func(t *testing.T) {
		failed := s.failuresDuring(t, "restarts", func() {
			first.Run(t, "systemctl restart dnet; systemctl kill --kill-whom main --signal KILL dnet")
			first.Await(t, onSocket+"ps")
			first.Run(t, "dpkg -i libnetwork-dnet_test.deb")
		})
		if failed > 0 {
			t.Error("want no failed request")
		}
	})
	stage(t, "power cut", func(t *testing.T) { // which the tools learn of only if they still have the socket
		s.awaitMembers(t)
		cut := time.Now()
		s.failuresDuring(t, "power cut", func() {
			third.cutPower(t)
			s.awaitRouted(t, first, second)
		})
		s.awaitScraped(t, onSecond)
		t.Log("ms from the power cut to its event:", first.Run(t, fmt.Sprintf(`at=$(%s events --since %d --until 0s -f container=exporter -f label=dnet.host=host3 -f event=die --format {{.TimeNano}} | grep .)
			echo $((at / 1000000 - %d))`, onSocket, cut.Unix(), cut.UnixMilli())))
	})
	stage(t, "no quorum", func(t *testing.T) {
		second.cutPower(t)
		s.awaitRouted(t, first)
		first.cutPower(t)
		for _, h := range s.hosts {
			h.powerOn(t)
		}
		s.awaitRouted(t, s.hosts...)
	})
	stage(t, "stop of the daemon", func(t *testing.T) {
		first.Run(t, `systemctl stop dnet; systemctl start dnet; (dnet doctor || true) | grep 'container "shop-traefik-1" mounts'; docker restart shop-traefik-1; docker rm -f prometheus`)
		s.awaitRouted(t, s.hosts...)
	})
	stage(t, "one host with Docker's socket", func(t *testing.T) {
		const up = "docker compose up -d --wait --scale web=3"
		s.awaitMembers(t)
		first.Run(t, "dnet compose down; "+up)
		s.awaitRouted(t, first)
		if alone := s.update(t, up, first); acrossHosts > alone {
			t.Error("an update across hosts fails more requests than one on Docker's own socket")
		}
	})
}

// update replaces the web containers' image three times, and returns the number of failed requests.
func (s site) update(t *testing.T, command string, hosts ...*host) int64 {
	return s.failuresDuring(t, "three times "+command, func() {
		for range 3 {
			for _, h := range hosts {
				h.pullNginx(t)
			}
			hosts[0].Run(t, command)
			s.awaitRouted(t, hosts...)
		}
	})
}
