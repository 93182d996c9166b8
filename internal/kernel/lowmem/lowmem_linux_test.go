package lowmem

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"
)

// TestRaise gives the command a higher score than the test's own, because lowering the test's score would need a capability.
func TestRaise(t *testing.T) {
	own := score()
	raised := min(own+100, 1000)
	for least, want := range map[int]int{raised: raised, own - 100: own} {
		cmd := exec.Command("sh", "-c", `cat `+scoreFile+`; printf '%s|' "$@"; exit 3`, "sh", "$(false); *", "")
		raise(cmd, least)
		out, err := cmd.Output()
		if string(out) != fmt.Sprintf("%d\n$(false); *||", want) || fmt.Sprint(err) != "exit status 3" {
			t.Errorf("at least %d: got %q, %v", least, out, err)
		}
	}
	if score() != own {
		t.Errorf("this process's score went from %d to %d", own, score())
	}
	missing := exec.Command("/missing")
	raise(missing, raised)
	if err := missing.Run(); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a missing program: %v", err)
	}
}
