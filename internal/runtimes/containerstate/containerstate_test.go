package containerstate

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

func TestDescribe(t *testing.T) {
	booted := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	tests := []struct {
		name, reply, text string
		cause             Cause
	}{{
		name:  "exit",
		reply: `{"State": {"ExitCode": 3, "StartedAt": "2026-01-01T12:00:01Z"}}`,
		text:  `it exited with code 3; it has no restart policy`,
	}, {
		name:  "killed",
		reply: `{"State": {"ExitCode": 137}, "HostConfig": {"RestartPolicy": {"Name": "no"}}}`,
		text:  `it exited with code 137; it has no restart policy`,
	}, {
		name:  "out of memory",
		reply: `{"State": {"ExitCode": 137, "OOMKilled": true}}`,
		text:  `it ran out of memory and was killed (OOM, exit code 137); it has no restart policy`,
	}, {
		name:  "child out of memory",
		reply: `{"State": {"OOMKilled": true}}`,
		text:  `it exited with code 0 after one of its processes was killed for lack of memory (OOM); it has no restart policy`,
	}, {
		name:  "running",
		reply: `{"State": {"Status": "running", "OOMKilled": true, "Health": null}}`,
		text:  `it is running`,
	}, {
		name:  "restarted",
		reply: `{"RestartCount": 4, "State": {"Status": "running"}}`,
		text:  `it is running (restarts so far: 4)`,
	}, {
		name: "crash loop",
		reply: `{"RestartCount": 4, "State": {"Status": "restarting", "ExitCode": 1},
			"HostConfig": {"RestartPolicy": {"Name": "always"}}}`,
		text: `it exited with code 1 (restarts so far: 4); its restart policy is "always"`,
	}, {
		name:  "start error",
		reply: `{"State": {"ExitCode": 255, "Error": "address already in use", "StartedAt": "2026-01-01T11:00:00Z"}}`,
		text:  `it could not be started: "address already in use"`,
		cause: StartFailed,
	}, {
		name:  "created",
		reply: `{"State": {"Status": "created", "StartedAt": "0001-01-01T00:00:00Z"}}`,
		text:  `it was created, but never started`,
	}, {
		name:  "reboot",
		reply: `{"State": {"ExitCode": 255, "StartedAt": "2026-01-01T11:00:00Z"}}`,
		text:  `it exited with code 255, and has not run since its host rebooted; it has no restart policy`,
		cause: Rebooted,
	}, {
		name:  "paused",
		reply: `{"State": {"Status": "paused", "Health": {"Status": "unhealthy"}}}`,
		text:  `it is paused`,
	}, {
		name: "unhealthy",
		reply: `{"State": {"Status": "running", "Health": {"Status": "unhealthy",
			"Log": [{"ExitCode": 1, "Output": "old"}, {"ExitCode": -1, "Output": "curl: not found\n"}]}}}`,
		text:  `it is running, but unhealthy: its last health check failed: "curl: not found"`,
		cause: CheckFailed,
	}, {
		name:  "starting",
		reply: `{"State": {"Status": "running", "Health": {"Status": "starting", "Log": [{"ExitCode": 1}]}}}`,
		text:  `it is running, but not healthy yet: its last health check failed with exit code 1, and printed nothing`,
	}}

	for _, test := range tests {
		var c Inspection
		if err := json.Unmarshal([]byte(test.reply), &c); err != nil {
			t.Fatalf("%s: %v", test.name, err)
		}
		want := Description{Text: test.text, Cause: test.cause}
		if got := Describe(c, booted); got != want {
			t.Errorf("%s: got %+v, want %+v", test.name, got, want)
		}
	}
}

func TestQuotedOutputIsOneShortLine(t *testing.T) {
	got := quote(strings.Repeat("€", 4000) + "\x1b[2J\r\n\"the cause\"\n")
	if !strings.HasSuffix(got, `€[2J 'the cause'"`) || len(got) > maxQuoted+len(`"..."`) || !utf8.ValidString(got) {
		t.Errorf("got %q", got)
	}
}

func TestQuotedIDsAreShortened(t *testing.T) {
	if got := quote("endpoint (" + strings.Repeat("0a", 32) + ")"); got != `"endpoint (0a0a0a0a0a0a)"` {
		t.Errorf("got %s", got)
	}
}
