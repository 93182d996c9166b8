package deploy

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/health"
)

func withMonitor(duration string) string {
	return "services: {web: {image: app, restart: always, deploy: {update_config: {monitor: " + duration + "}}, " + checked + "}}"
}

func TestMonitorSetsTheMinimumReadyTime(t *testing.T) {
	for _, test := range []struct {
		file, lines string
		want        time.Duration
	}{
		{checkedWeb, replicas + allAtOnce, 5 * time.Second},
		{withMonitor("0s"), replicas + allAtOnce, 5 * time.Second},
		{withMonitor("500ms"), replicas + allAtOnce, 500 * time.Millisecond},
		{checkedWeb, replicas + allAtOnce + " monitor=1s", time.Second},
		{withMonitor("2s"), replicas + ";service web: monitor=1m", time.Minute},
		{withMonitor("20s"), "host1 web", 20 * time.Second}, // no old container is left to wait for
	} {
		withSite(t, func(s *fakeSite) {
			s.place(test.file, test.lines)
			s.releaseImages("1")

			s.Image("host1", "app", "2")
			began := time.Now()
			output := s.succeeds("up")
			ready := test.want + time.Second // it becomes healthy after a second
			s.took(began, ready, ready+4*time.Second)

			if strings.Contains(output, "warning") || strings.Contains(output, "has not been ready for") != (test.want > health.MinReadyTime) {
				t.Errorf("with %s and %s, up prints:\n%s", test.file, test.lines, output)
			}
		})
	}
}

func TestCrashWithinTheMonitorIsRolledBack(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place(checkedWeb, "host1 web;service web: monitor=10s rollback")
		s.releaseImages("1")

		s.Image("host1", "app", crashesWhenHealthy)
		s.fails("up", "web is rolled back")
		if got := s.listServing("web"); got != "1||" {
			t.Errorf("the hosts serve %s", got)
		}
	})
}

func TestInvalidMonitor(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")

		for options, want := range map[string]string{
			"monitor":               "want a time above zero",
			"monitor=5":             "want a time above zero",
			"monitor=0s":            "want a time above zero",
			"monitor=-1s":           "want a time above zero",
			"monitor=1s monitor=2s": "has the option monitor twice",
			"monitr=1s":             "monitor=DURATION",
		} {
			s.place(checkedWeb, replicas+";service web: "+options)
			s.fails("up", want)
		}

		s.place(withMonitor("-1s"), replicas)
		s.fails("up", "want a time above zero")
		s.did("")
	})
}
