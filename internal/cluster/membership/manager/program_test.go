package manager

import (
	"log/slog"
	"strings"
	"testing"
)

func TestCauseOfAnExit(t *testing.T) {
	const trace = "\n\ngoroutine 1 [running]:\nmain.main()\n\tmain.go:1 +0x1\n"
	for output, want := range map[string]string{
		"slow\ndnet-store: walpb: crc mismatch\n":                  "dnet-store: walpb: crc mismatch",
		"slow\npanic: tocommit(74) is out of range" + trace:        "panic: tocommit(74) is out of range",
		"failed {\"error\": \"no file\"}\npanic: failed" + trace:   "failed {\"error\": \"no file\"}",
		"unexpected fault address 0x1\nfatal error: fault" + trace: "fatal error: fault",
	} {
		if got := (storeProgram{slog.New(slog.DiscardHandler)}).copyLog(t.Context(), strings.NewReader(output)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
