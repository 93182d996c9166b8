package doctor

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
)

// Doctor names an ignored record with its network and reason, and one host's many records do not hide another's.
func TestIgnoredRecordsAreListed(t *testing.T) {
	x := &examination{Scene: &diag.Scene{Networks: map[string]*cnm.Network{"n": {Name: "app"}}}}
	x.cluster.Ignored = append(slices.Repeat([]store.Ignored{{Node: "worker", NetworkID: "n", Name: "web", Err: errors.New("why")}}, 100),
		store.Ignored{Node: "newer", Err: cnm.E("", cnm.Unsupported, errors.New("too new"))})
	got := x.checkSharedRecords()
	if len(got) != ignoredPerHost+2 || got[0].message != `endpoint "web" in network "app" of host "worker" is ignored: why` ||
		!strings.HasSuffix(got[0].fix, "dnet cluster rm --force worker") || !strings.Contains(got[len(got)-1].fix, "upgrade") {
		t.Errorf("got %+v", got)
	}
}
