package command

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"

	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/internal/cnm"
)

// processFlags holds the flags of run and exec that do not concern the network.
type processFlags struct {
	environment, environmentFiles []string
	folder                        string
}

func (f *processFlags) bind(flags *pflag.FlagSet) {
	flags.StringArrayVarP(&f.environment, "env", "e", nil, "environment variable as `key=value`; repeatable")
	flags.StringArrayVar(&f.environmentFiles, "env-file", nil, "read environment variables from a `file` of key=value lines; repeatable")
	flags.StringVarP(&f.folder, "workdir", "w", "", "working `directory`")
}

// process describes a command to run in a container.
type process struct {
	path, dir string
	env       []string
	// background is the pipe used to tell the foreground dnet process that a detached command has started. It is nil if
	// the command is not detached.
	background *os.File
}

// process resolves the command's path, working directory and environment.
func (f *processFlags) process(name string) (p process, err error) {
	if f.folder != "" {
		if p.dir, err = filepath.Abs(f.folder); err != nil {
			return p, cnm.E("find the working directory", cnm.Invalid, err)
		}
		if info, err := os.Stat(p.dir); err != nil || !info.IsDir() {
			return p, invalid("workdir", f.folder, "is not a directory on this host")
		}
		if strings.Contains(name, "/") && !filepath.IsAbs(name) {
			name = filepath.Join(p.dir, name)
		}
	}
	if len(f.environment)+len(f.environmentFiles) > 0 {
		p.env = os.Environ()
	}
	for _, name := range f.environmentFiles {
		variables, err := inputfile.Environment(name)
		if err != nil {
			return p, cnm.E("read the environment", cnm.Invalid, err)
		}
		p.env = append(p.env, variables...)
	}
	for _, text := range f.environment {
		key, _, given := strings.Cut(text, "=")
		if key == "" {
			return p, invalid("environment", text, "want key=value")
		}
		if given { // skip a bare KEY: the command inherits that variable from dnet's environment
			p.env = append(p.env, text)
		}
	}
	p.path, err = findProgram(name)
	return p, err
}

// With --detach, dnet starts a copy of itself in the background to supervise the command.
const (
	// backgroundVariable is the environment variable that tells a dnet process that it is the background supervisor.
	backgroundVariable = "DNET_BACKGROUND"
	// backgroundDescriptor is the pipe on which the background supervisor reports that the command has started.
	backgroundDescriptor = 3 // the first of exec.Cmd.ExtraFiles
)

// backgroundPipe returns the pipe to the foreground dnet process if this process is the background supervisor of a
// detached command. Otherwise it returns nil.
func (a *app) backgroundPipe() *os.File {
	if os.Getenv(backgroundVariable) == "" {
		return nil
	}
	_ = os.Unsetenv(backgroundVariable) // the detached command must not inherit this variable
	keepFromPrograms(backgroundDescriptor)
	return os.NewFile(backgroundDescriptor, "background")
}

// released writes the container's name to the pipe, to tell the foreground dnet process that the detached command has
// started. The foreground process then prints the name and exits.
func (a *app) released(pipe *os.File, name string) {
	_, _ = io.WriteString(pipe, name+"\n") // ignore the error: the foreground process may have been killed
	_ = pipe.Close()
	if nowhere, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0); err == nil {
		a.Stderr = nowhere // discard later errors: the foreground process that relayed them is about to exit
	}
}

// toBackground starts a copy of dnet in the background to supervise a detached command, and returns once that command
// has started. Until then, it copies the supervisor's error messages to stderr.
func (a *app) toBackground() error {
	const op = "run in the background"
	self, err := os.Executable()
	if err != nil {
		return cnm.E(op, cnm.Internal, err)
	}
	ready, running, err := os.Pipe()
	if err != nil {
		return cnm.E(op, cnm.Internal, err)
	}
	defer ready.Close() //nolint:errcheck // read only
	complaints, complain, err := os.Pipe()
	if err != nil {
		return errors.Join(cnm.E(op, cnm.Internal, err), running.Close())
	}
	command := &exec.Cmd{
		Path: self, Args: append([]string{os.Args[0]}, a.Args...), Env: append(os.Environ(), backgroundVariable+"=yes"),
		Stderr: complain, ExtraFiles: []*os.File{running}, SysProcAttr: ownSession(),
	}
	err = command.Start()
	_, _ = running.Close(), complain.Close() // close our write ends of the pipes; the child has its own copies
	if err != nil {
		return cnm.E(op, cnm.Internal, err)
	}
	shown := make(chan struct{})
	go func() { defer close(shown); _, _ = io.Copy(a.Stderr, complaints) }()
	if name, _ := io.ReadAll(ready); len(name) > 0 {
		a.printf("%s", name)
		return nil
	}
	err = command.Wait()
	<-shown
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return exitCode(exit.ExitCode())
	}
	return cnm.Wrap(op, err)
}
