package console

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/internal/util/faketime"
)

func TestTerminalShowsAWait(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var screen strings.Builder
		c := New(command.ComposeCall{Notef: func(text string, _ ...any) { screen.WriteString(text) }})
		c.status.terminal = &screen
		c.status.width = func() int { return 24 }

		wait := c.BeginWait()
		wait.Show("wéb\x1b[2J is starting")
		time.Sleep(time.Second + redrawTime/2)
		c.Notef("note\n")
		wait.Show("db")
		time.Sleep(redrawTime)
		wait.End()

		erase := func(columns int) string { return "\r" + strings.Repeat(" ", columns) + "\r" }
		want := strings.Repeat("\rwaiting: w?b[2J i (0 s)", 3) + "\rwaiting: w?b[2J i (1 s)" + erase(23) + "note\n" +
			"\rwaiting: db (1 s)" + erase(17)
		if screen.String() != want {
			t.Errorf("the terminal gets\n%q, want\n%q", screen.String(), want)
		}
	})
}

func TestSecondSignalAborts(t *testing.T) {
	tests := []struct {
		name    string
		signals []os.Signal
		gap     time.Duration
		aborts  bool
	}{
		{name: "one", signals: []os.Signal{syscall.SIGTERM}},
		{name: "two", signals: []os.Signal{os.Interrupt, syscall.SIGTERM}, gap: time.Second, aborts: true},
		{name: "a copy for the process group", signals: []os.Signal{syscall.SIGTERM, syscall.SIGTERM}},
		{name: "hangups", signals: []os.Signal{syscall.SIGHUP, syscall.SIGHUP, syscall.SIGTERM}, gap: time.Second},
	}

	for _, test := range tests {
		faketime.Test(t, func(t *testing.T) {
			received := make(chan os.Signal)
			go func() {
				defer close(received)
				for _, one := range test.signals {
					received <- one
					time.Sleep(test.gap)
				}
			}()

			i := NewInterruption(t.Context())
			i.handle(received)
			if i.Stop.Err() == nil || (i.Abort.Err() != nil) != test.aborts {
				t.Errorf("%s: stop has %v, and abort %v", test.name, i.Stop.Err(), i.Abort.Err())
			}
		})
	}
}
