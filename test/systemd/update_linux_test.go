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
		b.text = first + b.text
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
	l := startLoad(t, c.ways(t), requestPause, otherClients()...)
	for range 10 {
		for _, h := range c.hosts {
			c.update(t, l, h, "")
		}
	}
	l.stop()
	t.Logf("%d downloads; %d of %d new connections were refused", l.loaded, len(l.refused), l.connections)
	check(t, errors.Join(l.broken...))
	// A backend that stayed in the service until its exit would refuse a third of them, for much of the time.
	if l.loaded == 0 || len(l.refused) > l.connections/50 {
		t.Error("want downloads, and few refusals")
	}
	c.awaitApplication(t)
}

// longestRefusal is the goal: the median time for which Docker's stop of a backend refuses new connections.
const longestRefusal = 20 * time.Millisecond

// refusals runs updates under a load, and returns for how many milliseconds each of them refused new connections.
func (c *cluster) refusals(b *testing.B, ways []way, others []client, count int, update func(l *load, i int) interval) (out []float64) {
	l, began := startLoad(b, ways, 8*time.Millisecond, others...), time.Now()
	var all []interval
	for i := range count {
		all = append(all, update(l, i))
	}
	l.stop()
	check(b, errors.Join(l.broken...))
	gap := time.Since(began) * time.Duration(len(c.hosts)) / time.Duration(l.connections)
	for _, one := range all {
		out = append(out, l.refusedFor(one, gap).Seconds()*1000)
	}
	b.Logf("refused for %.1f ms, with a connection to each backend every %s", out, gap.Round(100*time.Microsecond))
	return out
}

// BenchmarkGoalUpdate measures for how long each update of one nginx refuses new connections. A backend that is disabled first,
// as podman's is by its stop hook, must refuse none.
//
// Downloads can saturate the cores that the three hosts share, and the time is then mostly that of the run queue. The goal is
// therefore judged without them, and the figure with them is reported beside it.
func BenchmarkGoalUpdate(b *testing.B) {
	c := newCluster(b, "LIBNETWORK_DEB", "docker", "docker", "podman")
	c.install(b)
	c.awaitApplication(b)
	ways := c.ways(b)
	stop := func(l *load, i int) interval { return c.update(b, l, c.hosts[i%2], "") }
	disable := func(l *load, i int) interval {
		h := c.hosts[i%len(c.hosts)]
		return c.update(b, l, h, map[string]string{"docker": "dnet service disable shop-nginx-1\n"}[h.runtime])
	}
	var stopped, busy, disabled []float64
	for b.Loop() {
		stopped = c.refusals(b, ways, nil, 12, stop)
		busy = c.refusals(b, ways, otherClients(), 6, stop)
		disabled = c.refusals(b, ways, otherClients(), 6, disable)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(stats.Median(stopped), "refused-ms")
	b.ReportMetric(slices.Max(stopped), "longest-ms")
	b.ReportMetric(stats.Median(busy), "busy-refused-ms")
	b.ReportMetric(slices.Max(disabled), "disabled-ms")
	if stats.Median(stopped) > longestRefusal.Seconds()*1000 || slices.Max(disabled) > 0 {
		b.Errorf("connections were refused for %.1f ms after a stop, and %.1f ms after a disable; the goals are a median of %s, and none", stopped, disabled, longestRefusal)
	}
}
