package manager

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
)

const (
	// programName is the program that runs an etcd member. It is installed beside the daemon.
	programName = "dnet-store"
	// killTimeout is how long dnet-store may take to exit before it is killed.
	killTimeout = 10 * time.Second
	// maxLine is the maximum length of a line of dnet-store's log, in bytes.
	maxLine = 64 << 10
)

// storeProgram implements Etcd with the program dnet-store.
type storeProgram struct{ log *slog.Logger }

func findProgram() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", cnm.E("find "+programName, cnm.Unavailable, err)
	}
	path := filepath.Join(filepath.Dir(self), programName)
	if _, err := exec.LookPath(path); err != nil {
		return "", cnm.E("find "+programName, cnm.Unavailable, fmt.Errorf("it runs the cluster store, and is not in %s; install it beside dnetd", filepath.Dir(self)))
	}
	return path, nil
}

// Installed returns an error unless dnet-store is in the same directory as the daemon's binary.
func (storeProgram) Installed() error {
	_, err := findProgram()
	return err
}

// Open returns a client of the etcd cluster at the given endpoints.
func (s storeProgram) Open(hostID string, access membership.Access, endpoints func() []string) (cnm.Store, error) {
	store, err := engine.OpenStore("etcd", strings.Join(endpoints(), ","), engine.StoreOptions{
		Log: s.log, TLS: access.TLS, Dial: access.Dial, Metadata: access.Metadata, Servers: endpoints, Client: hostID,
	})
	return store, cnm.Wrap("cluster store", err)
}

// Run runs dnet-store and logs its output. The program runs until its standard input closes, so it also exits when the
// daemon is killed.
func (s storeProgram) Run(ctx context.Context, dir membership.Directory, flags []string, ready func()) error {
	path, err := findProgram()
	if err != nil {
		return err
	}
	command := exec.Command(path, append([]string{string(dir)}, flags...)...)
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
		return cnm.E("", cnm.Unavailable, err)
	}
	defer context.AfterFunc(ctx, func() {
		_ = input.Close()
		time.AfterFunc(killTimeout, func() { _ = command.Process.Kill() })
	})()
	var group sync.WaitGroup
	group.Go(func() {
		if line, err := bufio.NewReader(io.LimitReader(output, maxLine)).ReadString('\n'); err == nil && line == "ready\n" {
			ready()
		}
		_, _ = io.Copy(io.Discard, output)
	})
	cause := s.copyLog(ctx, messages)
	group.Wait()
	if err = command.Wait(); err != nil && !command.ProcessState.Exited() { // a signal has ended it, whatever it logged last
		return cnm.E("", cnm.Unavailable, err)
	}
	if command.ProcessState.ExitCode() == membership.DismissedStatus {
		return membership.ErrDismissed
	}
	return errors.New(cmp.Or(cause, fmt.Sprint(err)))
}

// Dump has dnet-store read the data of a member that does not run. etcd panics on damaged data, which ends only that
// program.
func (storeProgram) Dump(ctx context.Context, data membership.Data) (*lineage.Dump, error) {
	op := fmt.Sprintf("read the etcd data in %q", string(data))
	path, err := findProgram()
	if err != nil {
		return nil, err
	}
	text, err := exec.CommandContext(ctx, path, string(data), membership.DumpFlag).Output()
	if exit, is := errors.AsType[*exec.ExitError](err); is && len(exit.Stderr) > 0 {
		cause, _, _ := strings.Cut(strings.TrimPrefix(string(exit.Stderr), programName+": "), "\n")
		err = errors.New(cause)
	}
	dump := new(lineage.Dump)
	if err == nil {
		err = json.Unmarshal(text, dump)
	}
	if err != nil {
		return nil, cnm.E(op, cnm.Invalid, err)
	}
	return dump, nil
}

// copyLog copies dnet-store's output to the daemon's log, summarising repeated lines. It returns the cause of the
// program's exit: the message of a panic, or else the last line.
func (s storeProgram) copyLog(ctx context.Context, messages io.Reader) (last string) {
	lines, seen := bufio.NewReaderSize(messages, maxLine), make(repeats)
	for crashed := false; ; {
		line, _, err := lines.ReadLine() // a line longer than maxLine is split
		if err != nil {
			return last
		}
		if crashed { // the rest is the stack trace
			s.log.Debug("etcd output", "message", string(line))
			continue
		}
		message, panicked := strings.CutPrefix(string(line), "panic: ")
		crashed = panicked || strings.HasPrefix(message, "fatal error: ")
		if panicked && strings.HasPrefix(last, message) {
			continue // etcd has logged it just before, with the details
		}
		last = string(line)
		level := slog.LevelWarn
		if ctx.Err() != nil { // at shutdown etcd logs every connection that it closes, which deserves no warning
			level = slog.LevelDebug
		}
		switch admitted, omitted := seen.admit(last); {
		case !admitted:
			s.log.Debug("etcd output", "message", last)
		case omitted > 0:
			s.log.Log(ctx, level, "etcd output", "message", last, "omitted", omitted)
		default:
			s.log.Log(ctx, level, "etcd output", "message", last)
		}
	}
}
