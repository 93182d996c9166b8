package console

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

// echoTime is the time within which a second signal counts as a copy of the first. Programs such as timeout signal
// both the command and its process group.
const echoTime = 100 * time.Millisecond

// Interruption turns signals into two contexts.
type Interruption struct {
	// Stop ends at a hangup or at the first signal. The command then finishes its current step.
	Stop        context.Context
	RequestStop context.CancelCauseFunc
	// Abort ends at the second SIGINT or SIGTERM. The command then leaves the step unfinished.
	Abort        context.Context
	RequestAbort context.CancelCauseFunc

	// ignoresHangup is true under nohup.
	ignoresHangup bool
}

// NewInterruption returns contexts that end with parent. Signals end them only after Listen.
func NewInterruption(parent context.Context) *Interruption {
	i := &Interruption{}
	i.Abort, i.RequestAbort = context.WithCancelCause(parent)
	i.Stop, i.RequestStop = context.WithCancelCause(i.Abort)

	return i
}

// Listen handles the process's signals until the returned function is called.
func (i *Interruption) Listen() (release func()) {
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)

	i.ignoresHangup = signal.Ignored(syscall.SIGHUP)
	if !i.ignoresHangup {
		signal.Notify(signals, syscall.SIGHUP)
	}

	// Otherwise a write to a closed output would end the process, without any clean-up.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)

	var handler sync.WaitGroup
	handler.Go(func() { i.handle(signals) })

	return func() {
		signal.Stop(signals)
		close(signals)
		handler.Wait()
		i.RequestAbort(nil)
	}
}

// handle ends i.stop at a hangup or the first signal, and i.abort at the second signal. It returns when the channel is
// closed.
func (i *Interruption) handle(signals <-chan os.Signal) {
	var first time.Time

	for received := range signals {
		switch {
		case received == syscall.SIGHUP:
			i.hangUp()
		case first.IsZero():
			first = time.Now()
			i.RequestStop(errors.New("interrupted by a signal"))
		case time.Since(first) > echoTime:
			i.RequestAbort(errors.New("interrupted by a second signal"))
		}
	}
}

// hangUp asks the command to stop because the user's session has ended. Under nohup it does nothing.
func (i *Interruption) hangUp() {
	if !i.ignoresHangup {
		i.RequestStop(errors.New("interrupted by a hangup"))
	}
}

// ShieldOutput wraps the standard output or error for Compose. When an SSH session without a terminal drops, no SIGHUP
// arrives: the pipe just closes, and a write to it would kill Compose halfway. The wrapper discards such writes, and
// treats them as a hangup. A terminal is not wrapped, so that Compose can draw on it.
func (i *Interruption) ShieldOutput(file *os.File) io.Writer {
	if IsTerminal(file) {
		return file
	}

	return discarder{file: file, closed: i.hangUp}
}

// discarder writes to a file, and discards what the file does not take.
type discarder struct {
	file   *os.File
	closed func()
}

// Write always reports success. It calls d.closed if the file is a pipe that has lost its reader.
func (d discarder) Write(text []byte) (int, error) {
	if _, err := d.file.Write(text); errors.Is(err, syscall.EPIPE) {
		d.closed()
	}

	return len(text), nil
}

// StopAt makes the command stop, as after a signal, when a channel is closed.
func (i *Interruption) StopAt(interrupted <-chan struct{}) {
	select {
	case <-interrupted:
		i.RequestStop(errors.New("interrupted by a signal"))
	case <-i.Stop.Done():
	}
}
