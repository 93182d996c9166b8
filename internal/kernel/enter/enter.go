// Package enter runs a command in a container's network namespace, with container files such as resolv.conf mounted
// over the host's.
//
// The command is a child of this process. It gets its own mount namespace, so other processes do not see those mounts.
// On systems other than Linux nothing can be run.
package enter

import "os"

// Place is the environment that a command runs in: a network namespace, bind mounts and a hostname.
type Place struct {
	// Namespace is the path of a network namespace. Empty means this process's own.
	Namespace string
	// Files maps each target path to the file that is bind-mounted over it. A target that is a symbolic link is covered
	// itself. The targets must exist, except in the root directory of a command with SysProcAttr.Chroot. If the host replaces
	// a target, it is covered again.
	Files map[string]string
	// Hostname, if not empty, is the hostname that the command sees.
	Hostname string
	// Confined gives the command a user namespace of its own, so that it has no capabilities over the Place. Its one user
	// is that of SysProcAttr.Credential, or root, and stands for this process's user.
	Confined bool
	// Hidden lists the files and directories that appear empty to the command. Those that do not exist are ignored.
	Hidden []string
}

// Command is a program to run.
type Command struct {
	Place

	// Path is the executable's path. Args are its arguments, starting with its name.
	Path string
	Args []string
	// Env and Dir default to this process's environment and working directory.
	Env []string
	Dir string
	// Stdin, Stdout and Stderr default to /dev/null.
	Stdin, Stdout, Stderr *os.File
	// Started, if not nil, is called once the command has started.
	Started func()
	// Signals are forwarded to the command until it exits. The channel must not be closed.
	Signals <-chan os.Signal
}
