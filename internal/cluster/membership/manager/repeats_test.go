package manager

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/util/faketime"
)

func TestLastingEtcdWarningIsSummarised(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		from, to := io.Pipe()
		go func() {
			defer to.Close() //nolint:errcheck // a pipe
			drop := func(member string, size int) {
				_, _ = fmt.Fprintf(to, `dropped internal Raft message {"size": %d, "remote-peer-id": %q}`+"\n", size, member)
			}
			for i := range 3600 {
				drop("a1", i)
				<-time.After(time.Second)
			}
			drop("b2", 1)
			<-time.After(forgetAfter + time.Second)
			drop("a1", 7777)
			_, _ = fmt.Fprintln(to, "dnet-store: the member has stopped")
			drop("a1", 8888)
		}()
		last := storeProgram{slog.New(slog.NewTextHandler(&log, nil))}.copyLog(t.Context(), from)
		lines := strings.Split(strings.TrimSpace(log.String()), "\n")
		want := []string{`\": 0,`, "omitted=299", "omitted=599", "omitted=1199", "b2", `7777, \"remote-peer-id\": \"a1\"}" omitted=1499`, "has stopped"}
		if len(lines) != len(want) || !strings.Contains(last, "8888") {
			t.Fatalf("the last message is %q, and the log:\n%s", last, &log)
		}
		for i, line := range lines {
			if !strings.Contains(line, want[i]) {
				t.Errorf("line %d is %s; want %s in it", i, line, want[i])
			}
		}
	})
}
