package daemon

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cnm"
)

// storeProgram is the member of the cluster's store, which is beside the daemon's program.
const storeProgram = "dnet-store"

// How long to wait before a member of the store that has ended is started again, at first and at last, and how long one
// may take to end. One that has lasted is started soon.
const (
	firstStart = 500 * time.Millisecond
	lastStart  = 30 * time.Second
	lasted     = time.Minute
	storeEnd   = 10 * time.Second
)

// longestLine bounds what a line of the member's log may have, in bytes.
const longestLine = 64 << 10

// storeProcess keeps a member of the cluster's store running.
type storeProcess struct {
	folder membership.Folder
	log    *slog.Logger
	cancel context.CancelFunc
	group  sync.WaitGroup
	// ready gets nil when the member answers first, or why it has ended before.
	ready chan error
	// flags are passed to the first process only.
	flags []string
}

// findStore returns the path of the program, whose absence is an error that says what to do.
func findStore() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", cnm.E("find "+storeProgram, cnm.Unavailable, err)
	}
	path := filepath.Join(filepath.Dir(self), storeProgram)
	if _, err := exec.LookPath(path); err != nil {
		return "", cnm.E("find "+storeProgram, cnm.Unavailable, fmt.Errorf("it runs the cluster store, and is not in %s; install it beside dnetd", filepath.Dir(self)))
	}
	return path, nil
}

// startStore runs the member of the folder until stop is called.
func startStore(folder membership.Folder, log *slog.Logger, flags ...string) *storeProcess {
	s := &storeProcess{folder: folder, log: log, ready: make(chan error, 1), flags: flags}
	var ctx context.Context
	ctx, s.cancel = context.WithCancel(context.Background())
	s.group.Go(func() { s.keep(ctx) })
	return s
}

// await returns how the first start went.
func (s *storeProcess) await(ctx context.Context) error {
	select {
	case err := <-s.ready:
		return err
	case <-ctx.Done():
		return cnm.E("", cnm.Unavailable, context.Cause(ctx))
	case <-time.After(storeStart):
		return cnm.E("start the store", cnm.Timeout, fmt.Errorf("no answer within %s; see the daemon's log", storeStart))
	}
}

// stop ends the member, and waits for it.
func (s *storeProcess) stop() {
	s.cancel()
	s.group.Wait()
}

// keep starts the member again whenever it has ended.
func (s *storeProcess) keep(ctx context.Context) {
	for wait := firstStart; ; wait = min(2*wait, lastStart) {
		start := time.Now()
		err := s.run(ctx)
		if ctx.Err() != nil {
			return
		}
		s.tell(cnm.E("run the cluster store on this host", cnm.Unavailable, err))
		if time.Since(start) > lasted {
			wait = firstStart
		}
		s.log.Error("the etcd member has exited; restarting it", "error", err, "in", wait)
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}

// tell passes on how the first start went.
func (s *storeProcess) tell(err error) {
	select {
	case s.ready <- err:
	default:
	}
}

// run runs the member until it ends, or ctx is done. It lives as long as its standard input is open, which the kernel
// closes when the daemon is killed.
func (s *storeProcess) run(ctx context.Context) error {
	path, err := findStore()
	if err != nil {
		return err
	}
	command := exec.Command(path, append([]string{string(s.folder)}, s.flags...)...)
	s.flags = nil
	detach(command)
	input, err := command.StdinPipe()
	if err != nil {
		return err
	}
	defer input.Close() //nolint:errcheck // nothing is written
	output, outputErr := command.StdoutPipe()
	messages, err := command.StderrPipe()
	if err := errors.Join(outputErr, err); err != nil {
		return err
	}
	if err := command.Start(); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = input.Close() })()
	// One that hangs is killed.
	defer context.AfterFunc(ctx, func() {
		time.AfterFunc(storeEnd, func() { _ = command.Process.Kill() })
	})()
	var group sync.WaitGroup
	group.Go(func() {
		if line, err := bufio.NewReader(io.LimitReader(output, longestLine)).ReadString('\n'); err == nil && line == "ready\n" {
			s.tell(nil)
			s.log.Info("the etcd member is ready")
		}
		_, _ = io.Copy(io.Discard, output)
	})
	last := s.follow(ctx, messages)
	group.Wait()
	err = command.Wait()
	return errors.New(cmp.Or(last, fmt.Sprint(err)))
}

// follow passes the member's messages on to the log, and returns the last one.
func (s *storeProcess) follow(ctx context.Context, messages io.Reader) (last string) {
	lines := bufio.NewReaderSize(messages, longestLine)
	for {
		line, _, err := lines.ReadLine() // a longer one comes in pieces
		if err != nil {
			return last
		}
		last = string(line)
		level := slog.LevelWarn
		if ctx.Err() != nil { // it says what it closes
			level = slog.LevelDebug
		}
		s.log.Log(ctx, level, "etcd output", "message", last)
	}
}
