package hook

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/docker/libnetwork/internal/cnm"
)

// largestFile is the maximum size in bytes of a resolv.conf or hosts file that is copied.
const largestFile = 1 << 20

// copyFiles copies the sandbox's resolv.conf and hosts into the container's root file system, if that was requested.
func (a *attachment) copyFiles(ctx context.Context, id string) error {
	if a.request.files != filesRootfs {
		return nil
	}
	sb, err := a.daemon.Sandbox(ctx, id)
	if err != nil {
		return err
	}
	rootfs, err := a.bundle.rootfs()
	if err != nil {
		return err
	}
	// The container controls this tree, so use os.Root, which keeps symbolic links from leading outside it.
	root, err := os.OpenRoot(rootfs)
	if err != nil {
		return cnm.E("container's root", cnm.Invalid, err)
	}
	defer root.Close() //nolint:errcheck // a folder
	if err := checkRoot(root); err != nil {
		return err
	}
	if err := root.Mkdir("etc", 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return cnm.E("container's root", cnm.Invalid, err)
	}
	for name, path := range map[string]string{"etc/resolv.conf": sb.ResolvConfPath, "etc/hosts": sb.HostsPath} {
		if err := copyFile(root, name, path); err != nil {
			return cnm.E(fmt.Sprintf("copy %q to %q of the container", path, name), cnm.KindOf(err), err)
		}
	}
	return nil
}

// checkRoot rejects a container root that is the host's own. Replacing its resolv.conf would point the host at a name
// server that it cannot reach.
func checkRoot(root *os.Root) error {
	theirs, err := root.Stat(".")
	if err != nil {
		return cnm.E("container's root", cnm.Invalid, err)
	}
	ours, err := os.Stat("/")
	if err == nil && os.SameFile(theirs, ours) {
		return invalid("container's root %q: is the host's own, whose files would be replaced; choose %sfiles: %s", root.Name(), prefix, filesBundle)
	}
	return err
}

// copyFile copies a host file into the container's root directory. The path parameter is the source, and name is the
// destination relative to root. Any file or link at the destination is replaced, but only once the copy is complete,
// because the disk may be full.
func copyFile(root *os.Root, name, path string) error {
	from, err := os.Open(path)
	if err != nil {
		return err
	}
	defer from.Close() //nolint:errcheck // read only
	text, err := io.ReadAll(io.LimitReader(from, largestFile+1))
	if err == nil && len(text) > largestFile {
		err = invalid("is larger than %d bytes", largestFile)
	}
	if err != nil {
		return err
	}
	unfinished := name + "." + rand.Text()
	if err := writeFile(root, unfinished, text); err != nil {
		return errors.Join(err, removeFile(root, unfinished))
	}
	if err := root.Rename(unfinished, name); err != nil {
		return errors.Join(err, removeFile(root, unfinished))
	}
	return nil
}

func removeFile(root *os.Root, name string) error {
	if err := root.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func writeFile(root *os.Root, name string, text []byte) error {
	to, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	if err := to.Chmod(0o644); err != nil { // regardless of the umask
		return errors.Join(err, to.Close())
	}
	_, err = to.Write(text)
	return errors.Join(err, to.Close())
}
