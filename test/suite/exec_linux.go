package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	// rootVariable is the environment variable that gives execTest the top of the tree.
	rootVariable = "LIBNETWORK_SUITE_ROOT"
	// cpuPrefix starts the line in which execTest reports a package's CPU time.
	cpuPrefix = "cpu time: "
)

// execTest runs a test binary for `go test -exec`, prints its CPU time, and returns its exit status.
// The arguments are [DIRECTORY:FLAG...] -- BINARY [ARGS...]. The binary gets the flags of its package's directory,
// because `go test` has only one -run for all packages.
func execTest(arguments []string) int {
	cmd, err := testCommand(arguments)
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "suite exec:", err)
		return 1
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT)
	go func() {
		for s := range signals {
			_ = cmd.Process.Signal(s) // it may have exited
		}
	}()
	err = cmd.Wait()
	fmt.Printf("%s%s\n", cpuPrefix, cpuTime(cmd.ProcessState))
	if err != nil {
		fmt.Println(err)
		return 1
	}
	return 0
}

func testCommand(arguments []string) (*exec.Cmd, error) {
	end := slices.Index(arguments, "--")
	if end < 0 || end == len(arguments)-1 {
		return nil, errors.New("want [DIRECTORY:FLAG...] -- BINARY [ARGS...]")
	}
	here, err := os.Getwd() // go test starts a binary in its package's directory
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(arguments[end+1], arguments[end+2:]...)
	for _, argument := range arguments[:end] {
		if dir, flag, _ := strings.Cut(argument, ":"); filepath.Join(os.Getenv(rootVariable), dir) == here {
			cmd.Args = append(cmd.Args, flag)
		}
	}
	// Turn cgo off, so that tests which call the compiler share the build cache of the programs. Also drop the garbage
	// collector settings that we use for the compiler, because they would let each daemon grow too large.
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOGC=400", "GOMEMLIMIT=off")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd, nil
}

// cpuTime returns the CPU time of a process and of the descendants that it waited for.
func cpuTime(state *os.ProcessState) time.Duration { return state.UserTime() + state.SystemTime() }
