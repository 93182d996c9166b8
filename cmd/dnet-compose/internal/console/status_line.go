package console

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/docker/libnetwork/internal/util/plaintext"
)

// redrawTime is the interval at which the status line is drawn. A shorter wait shows nothing.
const redrawTime = 250 * time.Millisecond

// statusLine is the last line of a terminal, which shows what the command is waiting for. It uses no escape sequences.
type statusLine struct {
	// terminal is nil if the output is no terminal. Nothing is drawn then.
	terminal io.Writer
	// width returns the terminal's number of columns.
	width func() int

	mu sync.Mutex
	// drawn is the number of columns that the line occupies.
	drawn int
}

// draw replaces the line with a text and a suffix. It shortens the text, because a line that wraps cannot be erased.
func (l *statusLine) draw(text, suffix string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	narrow := strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII { // it may take two columns
			return '?'
		}
		return r
	}, plaintext.Sanitize(text))
	room := max(l.width()-1-len(suffix), 0)
	line := narrow[:min(len(narrow), room)] + suffix

	_, _ = fmt.Fprintf(l.terminal, "\r%-*s", l.drawn, line) // the line is only a courtesy
	l.drawn = max(l.drawn, len(line))
}

// eraseFor erases the line, and keeps it from being drawn while a function prints.
func (l *statusLine) eraseFor(printOther func()) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.drawn > 0 {
		_, _ = fmt.Fprintf(l.terminal, "\r%*s\r", l.drawn, "")
		l.drawn = 0
	}
	printOther()
}

// shownWait is a wait that the status line shows, with its duration.
type shownWait struct {
	line  *statusLine
	ended chan struct{}
	timer sync.WaitGroup

	mu     sync.Mutex
	reason string
}

// ShowsWaits reports whether the standard error is a terminal, on which the status line shows each wait.
func (c *Console) ShowsWaits() bool { return c.status.terminal != nil }

// BeginWait starts the clock of a wait. No other program may write to the terminal until the wait has ended.
func (c *Console) BeginWait() *shownWait {
	wait := &shownWait{line: &c.status, ended: make(chan struct{})}
	if c.ShowsWaits() {
		began := time.Now()
		wait.timer.Go(func() { wait.redraw(began) })
	}

	return wait
}

// Show sets what the command is waiting for.
func (w *shownWait) Show(reason string) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.reason = reason
}

func (w *shownWait) redraw(began time.Time) {
	ticker := time.NewTicker(redrawTime)
	defer ticker.Stop()

	for {
		select {
		case <-w.ended:
			return
		case <-ticker.C:
		}

		w.mu.Lock()
		reason := w.reason
		w.mu.Unlock()

		if reason != "" {
			w.line.draw("waiting: "+reason, fmt.Sprintf(" (%d s)", time.Since(began)/time.Second))
		}
	}
}

// End erases the wait from the terminal.
func (w *shownWait) End() {
	close(w.ended)
	w.timer.Wait()
	w.line.eraseFor(func() {})
}
