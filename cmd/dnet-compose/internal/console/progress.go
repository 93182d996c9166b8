package console

import (
	"strings"
	"sync"
	"time"

	"github.com/docker/go-units"
)

// ProgressBar shows how many bytes of an estimated size are done.
type ProgressBar struct {
	notef func(string, ...any)
	size  int64
	drawn time.Time
}

// NewProgressBar returns a bar for a transfer of about size bytes.
func (c *Console) NewProgressBar(size int64) *ProgressBar {
	return &ProgressBar{notef: c.Notef, size: size}
}

// Draw redraws the bar for done bytes, at most ten times a second.
func (p *ProgressBar) Draw(done int64) {
	const width = 30

	if time.Since(p.drawn) < 100*time.Millisecond {
		return
	}
	p.drawn = time.Now()

	filled := int(min(done*width/max(p.size, 1), width-1))
	p.notef("\r[%-*s] %d of about %d MB", width, strings.Repeat("=", filled)+">", done/1e6, p.size/1e6)
}

// Erase clears the terminal's current line.
func (p *ProgressBar) Erase() { p.notef("\r\x1b[K") }

// noteInterval is the time between two lines of ShowProgress in a log.
const noteInterval = 10 * time.Second

// ShowProgress shows the result of describe until stop is called: on the status line of a terminal, and otherwise in a line every
// ten seconds.
func (c *Console) ShowProgress(describe func() string) (stop func()) {
	wait := c.BeginWait()
	interval := redrawTime
	show := wait.Show
	if !c.ShowsWaits() {
		interval = noteInterval
		show = func(text string) { c.Notef("waiting: %s\n", text) }
	}

	var updates sync.WaitGroup
	updates.Go(func() {
		for ticks := time.Tick(interval); ; {
			select {
			case <-wait.ended:
				return
			case <-ticks:
				show(describe())
			}
		}
	})

	return func() {
		wait.End()
		updates.Wait()
	}
}

// FormatSize formats a number of bytes for a message, as in "12.35MB".
func FormatSize(bytes int64) string {
	const digits = 4

	return units.HumanSizeWithPrecision(float64(bytes), digits)
}
