package plan

import "testing"

func TestInterruptionLeavesNoServiceStopped(t *testing.T) {
	startWeb, startDB := Start{Services: []string{"web"}}, Start{Services: []string{"db"}}
	removeWeb, removeDB := Remove{Services: []string{"web"}}, Remove{Services: []string{"db"}}

	for name, test := range map[string]struct {
		actions []Action
		want    int
	}{
		"a wait":               {[]Action{AwaitHealth{}, removeDB, startDB}, 0},
		"a step":               {[]Action{startWeb, startDB}, 1},
		"a removal for good":   {[]Action{removeDB, startWeb}, 1},
		"a move":               {[]Action{removeDB, AwaitHealth{}, startWeb, startDB, startDB}, 4},
		"a move inside a move": {[]Action{removeDB, removeWeb, startDB, AwaitHealth{}, startWeb, Verify{}}, 5},
		"new files":            {[]Action{InstallFiles{Changed: []string{"web"}}, startWeb, startDB}, 2},
	} {
		if got := CountIndivisible(test.actions); got != test.want {
			t.Errorf("%s: %d actions run together, want %d", name, got, test.want)
		}
	}
}
