package dataplan

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

func TestDownAdvisesDeletingOnlyASupersededVolume(t *testing.T) {
	for _, test := range []struct {
		name, facts          string
		removesVolumes, want bool
	}{
		{"a superseded volume", "a superseded db data; a has data", true, true},
		{"without --volumes", "a superseded db data; a has data", false, false},
		{"a live volume that stays", "b runs db data", true, false},
		{"an unfinished one", "a unfinished db data; a has data", true, false},
		{"on a host that is left out", "c superseded db data", true, false},
	} {
		p, s := scene{"", "a;b db", test.facts}.build(t)
		removesNone := func(*survey.Facts, string) bool { return false }

		notes := New(p, s.Survey, plan.Request{Services: []string{"db"}}).NoteDataAfterDown(test.removesVolumes, removesNone).Notes
		if got := strings.Contains(strings.Join(notes, "\n"), "volume rm"); got != test.want {
			t.Errorf("%s: got %q, want the advice: %v", test.name, notes, test.want)
		}
	}
}

// The survey has read the paths before the command's containers created them.
func TestMountedCopyExists(t *testing.T) {
	const facts = "b runs db /srv/app/data; b lacks /srv/app/data; b live db /srv/app/data; b live db /old/data; b lacks /old/data"
	p, s := scene{withPath, "a;b db", facts}.build(t)

	projecttest.Prints(t, "the copies", describeCopies(ListExistingCopies(p, s.Survey, s.Record.Data)), "b live /srv/app/data:/data")
}
