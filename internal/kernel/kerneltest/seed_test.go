package kerneltest

import (
	"fmt"
	"testing"
)

func TestParseSeeds(t *testing.T) {
	for list, want := range map[string]string{"7": "[7]", "3,7,20-22": "[3 7 20 21 22]", "2,1-3": "[2 1 3]", "4294967295": "[4294967295]"} {
		if got, err := ParseSeeds(list); err != nil || fmt.Sprint(got) != want {
			t.Errorf("%q gives %v, %v; want %s", list, got, err, want)
		}
	}

	for _, list := range []string{"", "0", "x", "1,", "-1", "1-", "3-2", "1-2-3", " 1", "4294967296", "1-4294967295"} {
		if got, err := ParseSeeds(list); err == nil {
			t.Errorf("%q gives %d seeds", list, len(got))
		}
	}
}

func TestSeedsAreFixedUnlessTheVariableIsSet(t *testing.T) {
	t.Setenv("LIBNETWORK_LONG", "1")

	for list, want := range map[string]string{"": "1 [5 1 2]", "77": "77 [77]"} {
		t.Setenv(SeedsVariable, list)

		var played []uint64
		PlayStories(t, append([]uint64{5, 1}, FirstSeeds(2)...), func(_ *testing.T, seed uint64) { played = append(played, seed) })

		if got := fmt.Sprint(Seed(t), played); got != want {
			t.Errorf("with %q, the seeds are %s, want %s", list, got, want)
		}
	}
}
