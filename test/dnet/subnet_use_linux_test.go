package dnet

import (
	"fmt"
	"strings"
	"testing"
)

// A cluster network has room by default, and one that fills up is reported by every host before it is full.
func TestClusterNetworkFillsUp(t *testing.T) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	here, there := hosts[0], hosts[1]
	here.dnet("network", "create", "--driver", "overlay", "roomy")
	here.prints("10.64.0.0/20", "network", "inspect", "--format", "{{range .Subnets}}{{.Pool}}{{end}}", "roomy")
	here.dnet("network", "create", "--driver", "overlay", "--internal", "--subnet", "10.9.0.0/29", "tiny")
	left := func(want int) {
		t.Helper()
		line := fmt.Sprintf(`libnetwork_addresses_available{network="tiny",pool="10.9.0.0/29"} %d`+"\n", want)
		c := there.client()
		defer c.Close()
		there.await(line, func() error {
			var metrics strings.Builder
			if err := c.Metrics(t.Context(), &metrics); err != nil || !strings.Contains(metrics.String(), line) {
				return fmt.Errorf("%w: %s", err, &metrics)
			}
			return nil
		}, there.daemon.log)
	}
	for i := range 4 {
		hosts[i%2].connect("tiny", fmt.Sprint("c", i))
	}
	left(2)
	if out, _ := there.try("doctor"); strings.Contains(out, "% full") {
		t.Errorf("with 4 of 6 addresses in use, doctor says\n%s", out)
	}
	here.dnet("endpoint", "create", "tiny", "idle")
	left(1)
	here.dnet("endpoint", "rm", "idle")
	left(2)
	here.connect("tiny", "fifth")
	left(1)
	there.says(`network "tiny" is 83 % full`, "doctor")
	_, _ = there.try("run", "--detach", "--network", "tiny", "--name", "last", "--service", "web", "--", "sleep", "1000")
	there.says(`service "web" has no VIP`, "doctor")
}
