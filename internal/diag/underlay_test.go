package diag

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/survey"
)

func TestMissingWireGuardLink(t *testing.T) {
	self := &cnm.Self{WireGuard: []cnm.WireGuardLink{{Name: "wg-1"}}}
	for _, c := range []struct {
		links            []survey.Link
		encrypted, named bool
	}{
		{nil, true, true},
		{[]survey.Link{{Name: "wg-1"}}, true, true},
		{[]survey.Link{{Name: "wg-1", Up: true}}, true, false},
		{nil, false, false},
	} {
		s := &Scene{Machine: &survey.Report{Host: survey.Space{Links: c.links}}}
		if got := s.findMissingLink(self, nil, c.encrypted); strings.Contains(got.What, `"wg-1"`) != c.named {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
