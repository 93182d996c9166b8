package console

import (
	"sync"
	"time"

	"github.com/docker/go-units"
)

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
