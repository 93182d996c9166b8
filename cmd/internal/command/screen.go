package command

import (
	"context"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"unicode"

	"golang.org/x/term"
)

// screen draws pictures on a terminal, each in place of the one before. Where there is no terminal, it prints one after
// the other.
type screen struct {
	app *app
	// restore gives the terminal back as it was.
	restore func()
}

// openScreen returns a screen, and a context that is done when the user has had enough: by q, Ctrl-C or a signal.
func (a *app) openScreen(ctx context.Context) (*screen, context.Context) {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	s := &screen{app: a, restore: stop}
	if !a.drawn() {
		return s, ctx
	}
	ctx, cancel := context.WithCancel(ctx)
	asBefore := func() {}
	if a.Stdin != nil && term.IsTerminal(int(a.Stdin.Fd())) {
		if state, err := term.MakeRaw(int(a.Stdin.Fd())); err == nil { // or keys come with the end of a line only
			asBefore = func() { _ = term.Restore(int(a.Stdin.Fd()), state) } // nothing else can be done
			go func() {
				defer cancel()
				awaitEnd(a.Stdin)
			}()
		}
	}
	a.printf("\x1b[?1049h\x1b[?25l") // another page than the one with what was there, and no cursor
	s.restore = func() {
		a.printf("\x1b[?25h\x1b[?1049l")
		asBefore()
		cancel()
		stop()
	}
	return s, ctx
}

// drawn reports whether pictures take each other's place.
func (a *app) drawn() bool { return a.outTerminal && a.Getenv("TERM") != "dumb" }

// awaitEnd reads keys until one of them is to end the program.
func awaitEnd(keys io.Reader) {
	key := make([]byte, 1)
	for {
		if n, err := keys.Read(key); err != nil || n == 1 && strings.ContainsRune("qQ\x03\x04", rune(key[0])) { // also Ctrl-C and Ctrl-D
			return
		}
	}
}

// size returns how many columns and lines there are; 0 means any number.
func (s *screen) size() (width, height int) {
	if !s.app.drawn() {
		return 0, 0
	}
	width, height, err := term.GetSize(int(s.app.Stdout.Fd()))
	if err != nil {
		return 0, 0
	}
	return width, height
}

// draw shows lines. It writes over what is there and clears the rest, so that nothing flickers.
func (s *screen) draw(lines []string) {
	if !s.app.drawn() {
		s.app.printf("%s\n", rendered(strings.Join(lines, "\n")))
		return
	}
	if _, height := s.size(); height > 0 {
		lines = lines[:min(len(lines), height)]
	}
	s.app.printf("\x1b[H%s\x1b[K\x1b[J", rendered(strings.Join(lines, "\x1b[K\r\n")))
}

// printable drops what would steer a terminal: names come from other hosts.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return -1
	}, text)
}

// wrap breaks a text at spaces into lines of no more than width characters, if it is not 0. All but the first are indented.
func wrap(text string, width int, indent string) []string {
	if width == 0 {
		return []string{text}
	}
	var lines []string
	line := ""
	for _, word := range strings.Fields(text) {
		if line != "" && len([]rune(line+" "+word)) > width {
			lines, line = append(lines, line), indent+word
		} else {
			line = strings.TrimPrefix(line+" "+word, " ")
		}
	}
	return append(lines, line)
}

// shorten cuts a line to a width, if it is not 0.
func shorten(line string, width int) string {
	if letters := []rune(line); width > 0 && len(letters) > width {
		return string(letters[:width])
	}
	return line
}
