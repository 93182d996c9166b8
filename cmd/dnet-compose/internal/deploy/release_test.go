package deploy

import (
	"testing"

	"github.com/docker/libnetwork/cmd/internal/version"
)

func TestHostBeforeThePreviousReleaseIsRefused(t *testing.T) {
	const advice = "upgrade it to " + version.Previous + " first"

	for host, finding := range map[string]string{"host1": "this host runs dnet 0.10.0", "host2": "host2 runs dnet 0.10.0"} {
		withSite(t, func(s *fakeSite) {
			s.place(checkedWeb, replicas)
			s.releaseImages("1", "2")
			s.Image("host1", "app", "3")
			s.host(host).release = "0.10.0"

			for _, line := range []string{"up", "rollback", "restart", "stop", "down", "run web"} {
				s.fails(line, finding, advice)
				if s.changes > 0 {
					s.t.Errorf("%s has made %d changes: %q", line, s.changes, s.log)
				}
			}
		})
	}
}

func TestCheckoutRefusesAnOldHostUnlessItIsLeftOut(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.succeeds("up")
		s.host("host1").release = "0.10.0~git20270103"

		s.fails("up", "host1 runs dnet 0.10.0~git20270103")
		s.succeeds("up --without host1")
	})
}

func TestBuildsOfThePreviousReleaseAreAccepted(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place(checkedWeb, replicas)

		for _, suffix := range []string{"", "~dev", "~git20270109.84cb389a"} {
			s.host("host1").release = version.Previous + suffix
			s.host("host2").release = version.Previous + suffix
			s.releaseImages("image" + suffix)
		}
	})
}
