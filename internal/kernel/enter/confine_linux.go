package enter

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
)

// start starts a command from the calling thread, which has entered the Place.
func (c Place) start(command *exec.Cmd) error {
	if err := hide(c.Hidden); err != nil {
		return err
	}
	if !c.Confined {
		return command.Start()
	}

	original := command.SysProcAttr
	confined, err := addUserNamespace(*cmp.Or(original, &syscall.SysProcAttr{}))
	if err != nil {
		return err
	}
	if err := allowOrdinarySockets(); err != nil {
		return err
	}

	command.SysProcAttr = &confined // a copy, because callers share their attributes between commands
	defer func() { command.SysProcAttr = original }()
	return command.Start()
}

// addUserNamespace returns attributes that start a command in a new user namespace. It keeps the caller's ID mappings.
func addUserNamespace(attributes syscall.SysProcAttr) (syscall.SysProcAttr, error) {
	user := cmp.Or(attributes.Credential, &syscall.Credential{})
	if len(user.Groups) > 0 && !user.NoSetGroups {
		return attributes, cnm.E("", cnm.Unsupported, errors.New("without root, a command cannot get supplementary groups; leave Credential.Groups empty"))
	}

	attributes.Cloneflags |= unix.CLONE_NEWUSER
	attributes.Unshareflags &^= unix.CLONE_NEWUSER
	if attributes.UidMappings == nil {
		attributes.UidMappings = []syscall.SysProcIDMap{{ContainerID: int(user.Uid), HostID: os.Geteuid(), Size: 1}}
	}
	if attributes.GidMappings == nil {
		attributes.GidMappings = []syscall.SysProcIDMap{{ContainerID: int(user.Gid), HostID: os.Getegid(), Size: 1}}
	}
	return attributes, nil
}

// allowOrdinarySockets lets a command without capabilities listen on any port and send pings, in the calling thread's
// network namespace. Docker sets the same sysctls for its containers.
func allowOrdinarySockets() error {
	for name, value := range map[string]string{
		"ip_unprivileged_port_start": "0",
		"ping_group_range":           fmt.Sprintf("%d %[1]d", os.Getegid()),
	} {
		if err := os.WriteFile("/proc/sys/net/ipv4/"+name, []byte(value), 0); err != nil {
			return errno.Wrap("set a sysctl of the container", err)
		}
	}
	return nil
}

// hide covers directories with an empty file system, and other files with /dev/null, in the calling thread's mount
// namespace. A confined command cannot remove the mounts, not even in a mount namespace of its own (mount_namespaces(7)).
func hide(paths []string) error {
	if len(paths) == 0 {
		return nil
	}
	workDir, workDirErr := unix.Getwd()

	for _, path := range paths {
		const flags = unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
		err := unix.Mount("hidden", path, "tmpfs", flags, "mode=555")
		if errors.Is(err, unix.ENOTDIR) {
			err = unix.Mount(os.DevNull, path, "", unix.MS_BIND, "")
		}
		// What this process may not reach, the command may not either.
		if err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.EACCES) {
			return errno.Wrap(fmt.Sprintf("hide %q", path), err)
		}
	}

	// A working directory inside a hidden one would still show its files, so look it up again.
	if workDirErr == nil && !errors.Is(unix.Chdir(workDir), unix.ENOENT) {
		return nil
	}
	return errno.Wrap("leave the hidden working directory", unix.Chdir("/"))
}
