// Package handover runs dnet's daemon commands by exec of dnetd. The process keeps its PID, environment, open files and parent, so
// systemd and shells see one program, and no wrapper process remains.
package handover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/docker/libnetwork/cmd/internal/settings"
	"github.com/docker/libnetwork/internal/cnm"
)

// Names and location of the programs that dnet runs.
const (
	// Name is the daemon's binary.
	Name = "dnetd"
	// Compose is the binary that reads and deploys Compose projects.
	Compose = "dnet-compose"
	// Folder is the directory in which packages install dnetd and dnet-compose. It is not in $PATH.
	Folder = "/usr/libexec/dnet"
)

// Daemon runs the daemon's commands by replacing this process with dnetd. Its methods Run, Check and Serve return only
// if the exec fails. They then return an Unavailable error, as dnet does when it cannot reach the daemon.
type Daemon struct {
	// Args are this program's arguments, without its name. They are passed on unchanged.
	Args []string
}

// Run execs dnetd to run the daemon. It ignores its parameters, because dnetd parses the flags again from d.Args.
func (d Daemon) Run(context.Context, settings.Flags) error { return d.become("start the daemon") }

// Check execs dnetd to check a configuration file. It ignores its parameters, because dnetd gets the file's path from
// d.Args.
func (d Daemon) Check(string, io.Writer) error { return d.become("check the configuration") }

// Serve execs dnetd to run the Docker plugin. It ignores its parameters, because dnetd parses the flags again from
// d.Args.
func (d Daemon) Serve(context.Context, settings.Plugin) error {
	return d.become("run the Docker plugin")
}

func (d Daemon) become(operation string) error { return become(operation, Name, d.Args) }

func become(operation, program string, args []string) error {
	// Ignore the error. If the running binary's path is unknown, the search just skips that binary's
	// directory.
	self, _ := os.Executable()
	path, err := find(program, self, Folder)
	if err == nil {
		err = replace(path, args)
	}
	return cnm.E(operation, cnm.Unavailable, err)
}

// find returns the path of a program. It searches the running binary's directory, then $PATH, and then the given
// folder. The "self" parameter is the path of the running binary.
func find(program, self, folder string) (string, error) {
	places := []struct{ name, path string }{{"$PATH", program}, {folder, filepath.Join(folder, program)}}
	if self != "" {
		beside := filepath.Dir(self)
		places = append([]struct{ name, path string }{{beside, filepath.Join(beside, program)}}, places...)
	}
	var missed []string
	for _, place := range places {
		path, err := exec.LookPath(place.path)
		if err == nil && sameFile(path, self) {
			err = errors.New("this is dnet itself")
		}
		if err == nil {
			return path, nil
		}
		var lookup *exec.Error
		if errors.As(err, &lookup) {
			err = lookup.Err
		}
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, exec.ErrNotFound) {
			place.name += " (" + err.Error() + ")"
		}
		missed = append(missed, place.name)
	}
	return "", fmt.Errorf("program %q: not found in %s; install it next to dnet", program, strings.Join(missed, " or "))
}

// sameFile reports whether both paths exist and name the same file. It is used to keep dnet from executing itself in a
// loop.
func sameFile(one, other string) bool {
	first, err := os.Stat(one)
	if err != nil {
		return false
	}
	second, err := os.Stat(other)
	return err == nil && os.SameFile(first, second)
}
