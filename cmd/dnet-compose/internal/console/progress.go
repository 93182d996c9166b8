package console

import (
	"strings"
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

// FormatSize formats a number of bytes for a message, as in "12.35MB".
func FormatSize(bytes int64) string {
	const digits = 4

	return units.HumanSizeWithPrecision(float64(bytes), digits)
}
