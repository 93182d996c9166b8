package runtimes

import (
	"encoding/json"
	"testing"
)

func TestFate(t *testing.T) {
	for inspection, want := range map[string]string{
		`{"State": {"ExitCode": 3}}`:                      "it exited with code 3",
		`{"State": {"ExitCode": 137}}`:                    "it exited with code 137",
		`{"State": {"ExitCode": 137, "OOMKilled": true}}`: "it ran out of memory and was killed (OOM, exit code 137)",
		`{"State": {"ExitCode": 0, "OOMKilled": true}}`:   "it exited with code 0; before that, one of its processes was killed for lack of memory (OOM)",
		`{"State": {"Running": true, "OOMKilled": true}}`: "it is running",

		`{"RestartCount": 4, "State": {"Running": true}}`:                                                         "it is starting again (restarts so far: 4)",
		`{"RestartCount": 4, "State": {"Running": true, "Restarting": true, "ExitCode": 137, "OOMKilled": true}}`: "it ran out of memory and was killed (OOM, exit code 137) (restarts so far: 4)",
	} {
		var c container
		if err := json.Unmarshal([]byte(inspection), &c); err != nil || c.fate() != want {
			t.Errorf("%s: got %q, %v; want %q", inspection, c.fate(), err, want)
		}
	}
}
