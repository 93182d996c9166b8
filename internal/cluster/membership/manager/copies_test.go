package manager

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/docker/libnetwork/internal/cluster/membership"
)

func TestSurplusSparesTheNewestData(t *testing.T) {
	kinds := []membership.Copy{{}, {Lacking: []string{"policy p.app"}}, {Foreign: true}, {Err: errors.New("cannot be read")}}
	spare := func(c membership.Copy) bool { return len(c.Lacking) == 0 && !c.Foreign && c.Err == nil }
	rapid.Check(t, func(t *rapid.T) {
		copies := rapid.SliceOfN(rapid.SampledFrom(kinds), 0, membership.MaxCopies+2).Draw(t, "copies")
		if rapid.Bool().Draw(t, "older ones all matter") {
			copies = append(slices.Repeat(kinds[1:2], membership.MaxCopies), copies...)
		}
		var newest membership.Data
		for i := range copies {
			copies[i].Path, copies[i].Written = membership.Data(fmt.Sprint(i)), time.Unix(int64(i), 0)
			if !spare(copies[i]) {
				newest = copies[i].Path
			}
		}
		gone := surplus(rapid.Permutation(copies).Draw(t, "order"))
		left := slices.DeleteFunc(slices.Clone(copies), func(c membership.Copy) bool {
			return slices.ContainsFunc(gone, func(g membership.Copy) bool { return g.Path == c.Path })
		})
		if len(left) != min(len(copies), membership.MaxCopies) {
			t.Fatalf("%d of %d copies are left", len(left), len(copies))
		}
		for _, c := range gone {
			if c.Path == newest {
				t.Fatalf("copy %s goes, which has the newest data", c.Path)
			}
			if !spare(c) && slices.ContainsFunc(left, spare) {
				t.Fatalf("%+v goes before a copy whose changes the cluster has", c)
			}
		}
	})
}
