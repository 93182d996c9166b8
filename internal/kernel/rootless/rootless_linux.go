package rootless

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
)

const (
	daemonCommand = "daemon"
	hostVariable  = "DNET_HOST"
	// nameOfFile is the name of the file that is locked while the namespaces exist. It contains the PID of a process in
	// them.
	nameOfFile = "namespaces"
)

// Enter re-executes an unprivileged user's command inside that user's namespaces. It returns nil instead if the user is
// root, or if the command is addressed to another daemon. The "daemon" command creates the namespaces if they do not
// exist.
func Enter(args []string) error {
	if role := os.Getenv(roleVariable); role != "" {
		return runRole(role)
	}
	if os.Geteuid() == 0 {
		return nil
	}
	folder := runtimeFolder()
	if folder == "" || namesDaemon(args) {
		return nil
	}
	starts := len(args) > 0 && args[0] == daemonCommand && !slices.Contains(args, "--help") && !slices.Contains(args, "-h")
	pid, err := namespacePID(filepath.Join(folder, nameOfFile))
	if err != nil || (pid == 0 && !starts) {
		return err
	}
	if pid == 0 {
		if pid, err = start(folder); err != nil {
			return cnm.Wrap("run without root", err)
		}
	}
	if starts {
		data, err := DataDir("dnet")
		if err != nil {
			return err
		}
		if err := announceSockets(folder); err != nil {
			return err
		}
		args = append([]string{daemonCommand, "--exec-root", folder, "--data-dir", data}, args[1:]...)
	}
	return cnm.Wrap("enter the namespaces of this user", enter(pid, folder, args))
}

// runtimeFolder returns the directory for the socket of a user's daemon, or "" if the user has no runtime directory.
func runtimeFolder() string {
	parent := os.Getenv("XDG_RUNTIME_DIR")
	if parent == "" {
		parent = filepath.Join("/run/user", strconv.Itoa(os.Geteuid()))
	}
	if info, err := os.Stat(parent); err != nil || !info.IsDir() || !filepath.IsAbs(parent) {
		return ""
	}
	return filepath.Join(parent, "dnet")
}

// namesDaemon reports whether the user selected a daemon explicitly, by flag or environment.
func namesDaemon(args []string) bool {
	if os.Getenv(hostVariable) != "" {
		return true
	}
	for _, arg := range args {
		if arg == "--" {
			break
		}
		if name, _, _ := strings.Cut(arg, "="); name == "--host" || strings.HasPrefix(arg, "-H") {
			return true
		}
	}
	return false
}

// namespacePID returns the PID of a process in the user's namespaces, or 0 if they do not exist.
func namespacePID(path string) (pid int, err error) {
	file, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	defer file.Close() //nolint:errcheck // read only
	if err := unix.Flock(int(file.Fd()), unix.LOCK_SH|unix.LOCK_NB); err == nil {
		return 0, nil // the lock is free, so the keeper has exited
	}
	text, err := io.ReadAll(file)
	if err != nil {
		return 0, err
	}
	pid, _ = strconv.Atoi(string(text)) // empty while the namespaces are being created
	return pid, nil
}

// enter re-executes this program in the namespaces of a process. It uses nsenter, because only a single-threaded
// process may enter a user namespace.
func enter(pid int, folder string, args []string) error {
	nsenter, err := exec.LookPath("nsenter")
	if err != nil {
		return cnm.E("", cnm.Unavailable, errors.New("nsenter is not installed: install util-linux"))
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	here, err := os.Getwd()
	if err != nil {
		here = "/"
	}
	command := []string{nsenter, "--target", strconv.Itoa(pid), "--user", "--mount", "--net", "--preserve-credentials", "--wdns=" + here, "--", self}
	environment := append(os.Environ(), fmt.Sprintf("%s=unix://%s/dnet.sock", hostVariable, folder))
	return syscall.Exec(nsenter, append(command, args...), environment)
}
