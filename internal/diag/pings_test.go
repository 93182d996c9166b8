package diag

import (
	"testing"
)

func TestLossIsNoNarrowPath(t *testing.T) {
	for lost, want := range map[[2]int]bool{{0, 0}: false, {5, 6}: false, {2, 12}: false, {18, 20}: false, {0, 20}: true, {6, 20}: true, {0, 19}: true} {
		if got := narrow(lost[0], lost[1]); got != want {
			t.Errorf("with %d short and %d long pings lost: %t", lost[0], lost[1], got)
		}
	}
}
