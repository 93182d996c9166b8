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

// processFlags say how a program runs, apart from its network.
type processFlags struct {
	environment, environmentFiles []string
	folder                        string
}

func (f *processFlags) bind(flags *pflag.FlagSet) {
	flags.StringArrayVarP(&f.environment, "env", "e", nil, "environment variable as `key=value`; repeatable")
	flags.StringArrayVar(&f.environmentFiles, "env-file", nil, "read environment variables from a `file` of key=value lines; repeatable")
	flags.StringVarP(&f.folder, "workdir", "w", "", "working `directory`")
}

// process is a program that is to run.
type process struct {
	path, dir string
	env       []string
	// background is where to say that the program runs, if it is to run in the background.
	background *os.File
}

// process finds the program, and reads what it is to have.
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
		if given { // a key alone passes on what this command has, which is there already
			p.env = append(p.env, text)
		}
	}
	p.path, err = findProgram(name)
	return p, err
}

// With --detach this program starts itself again in the background, and that process waits for the user's program. The
// variable tells the process what it is for. By the pipe it reports that the user's program runs.
const (
	backgroundVariable   = "DNET_BACKGROUND"
	backgroundDescriptor = 3 // the first of exec.Cmd.ExtraFiles
)

// backgroundPipe returns the pipe if this is the process in the background, or nil.
func (a *app) backgroundPipe() *os.File {
	if os.Getenv(backgroundVariable) == "" {
		return nil
	}
	_ = os.Unsetenv(backgroundVariable) // it is not for the program
	keepFromPrograms(backgroundDescriptor)
	return os.NewFile(backgroundDescriptor, "background")
}

// released lets the process go that has started this one, with the container's name to print.
func (a *app) released(pipe *os.File, name string) {
	_, _ = io.WriteString(pipe, name+"\n") // it may have been killed
	_ = pipe.Close()
	if nowhere, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0); err == nil {
		a.Stderr = nowhere // the first process, which showed its errors, ends now
	}
}

// toBackground runs this command again in the background, and returns when its program runs. What goes wrong before is
// shown here.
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
	_, _ = running.Close(), complain.Close() // the other process has them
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
