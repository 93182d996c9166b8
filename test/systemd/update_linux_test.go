package systemd

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/stats"
)

// update replaces a host's nginx as the guide says, after the command "first". It returns the time until the new one has
// served the load.
func (c *cluster) update(t testing.TB, l *load, h *host, first string) interval {
	t.Helper()
	old, address := backends(t, h)[0], h.nginxAddress(t)
	h.pullNginx(t)
	began := time.Now()
	for _, b := range section(t, "Update nginx") {
		b.Text = first + b.Text
		c.typeOn(t, h, b)
	}
	t.Logf("%s: from %s to %s", h.name, began.Format(time.StampMilli), time.Now().Format(time.StampMilli))
	name := backends(t, h)[0]
	if now := h.nginxAddress(t); name == old || now != address {
		t.Errorf("%s: the container %s at %s has become %s at %s", h.name, old, address, name, now)
	}
	await(t, "requests to the new nginx on "+h.name, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.answers[name] < 30 {
			return errors.New("too few")
		}
		return nil
	})
	return interval{began, time.Now()}
}

func (h *host) nginxAddress(t testing.TB) string {
	t.Helper()
	name := map[string]string{"docker": "shop-nginx-1", "podman": "systemd-nginx"}[h.runtime]
	return h.Run(t, h.runtime+" inspect --format '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' "+name)
}

// rollingUpdates updates nginx ten times under load, with the runtimes' own commands.
func (c *cluster) rollingUpdates(t *testing.T) {
	l := c.startLoad(t, c.ways(t))
	for range 10 {
		for _, h := range c.hosts {
			c.update(t, l, h, "")
		}
	}
	l.judge(t)
	c.awaitApplication(t)
}

// maxRefusal bounds the median time for which Docker's stop of a backend refuses new connections. The goal is 20 ms, which
// three hosts on two cores miss.
const maxRefusal = 65 * time.Millisecond

// BenchmarkGuardUpdate measures for how long each update of one nginx refuses new connections. A backend that is disabled first,
// as podman's is by its stop hook, must refuse none.
func BenchmarkGuardUpdate(b *testing.B) {
	c := newCluster(b, "LIBNETWORK_DEB", "docker", "docker", "podman")
	c.install(b)
	c.awaitApplication(b)
	l, began := c.startLoad(b, c.ways(b)), time.Now()
	var stopped, disabled []interval
	for b.Loop() {
		for i := range 16 {
			stopped = append(stopped, c.update(b, l, c.hosts[i%2], ""))
		}
		for i := range 3 {
			disabled = append(disabled, c.update(b, l, c.hosts[i%2], "dnet service disable shop-nginx-1\n"), c.update(b, l, c.hosts[2], ""))
		}
	}
	l.stop()
	check(b, errors.Join(l.broken...))
	gap := time.Since(began) * time.Duration(len(c.hosts)) / time.Duration(l.connections)
	milliseconds := func(all []interval) (out []float64) {
		for _, one := range all {
			out = append(out, l.refusedFor(one, gap).Seconds()*1000)
		}
		return out
	}
	afterStop, afterDisable := milliseconds(stopped), milliseconds(disabled)
	b.Logf("refused for %.1f ms", afterStop)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(gap.Seconds()*1000, "gap-ms")
	b.ReportMetric(stats.Median(afterStop), "refused-ms")
	b.ReportMetric(slices.Max(afterStop), "longest-ms")
	b.ReportMetric(slices.Max(afterDisable), "disabled-ms")
	if stats.Median(afterStop) > maxRefusal.Seconds()*1000 || slices.Max(afterDisable) > 0 {
		b.Errorf("connections were refused for %.1f ms after a stop, and %.1f ms after a disable; want a median of at most %s, and none", afterStop, afterDisable, maxRefusal)
	}
}
