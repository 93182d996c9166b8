package vm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// guestKernel is a kernel that was unpacked, and never installed.
type guestKernel struct {
	folder, release string
}

// The Debian packages of the guests' kernels.
const (
	// RecentKernel runs the tests that need a feature which this machine lacks.
	RecentKernel = "linux-image-6.12-amd64"
	// NewestKernel runs the tests that need a feature which RecentKernel lacks too.
	NewestKernel = "linux-image-amd64/trixie-backports"
	// StableKernel is 6.1 on Debian 12. It also stands in for a package that apt does not know.
	StableKernel = "linux-image-amd64"
	// OldKernel is Debian 11's 5.10, the oldest with the fast path. As in apt, the release follows the slash.
	OldKernel = "linux-image-amd64/bullseye"
)

// complete is the file in a kernel's folder that says that all of it is there; it holds the
// release. Its number changes with what download keeps.
const complete = "complete-2"

// getKernel returns one from the cache, or downloads it. Two at once wait for each other.
func getKernel(ctx context.Context, pkg string) (*guestKernel, error) {
	base, err := os.UserCacheDir()
	if err != nil {
		return nil, err
	}
	folder := filepath.Join(base, "libnetwork-guest")
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return nil, err
	}
	lock, err := os.Create(filepath.Join(folder, "lock"))
	if err != nil {
		return nil, err
	}
	defer lock.Close() //nolint:errcheck // which gives it back
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return nil, fmt.Errorf("wait for another download: %w", err)
	}
	k := &guestKernel{folder: filepath.Join(folder, strings.ReplaceAll(pkg, "/", "-"))}
	if release, err := os.ReadFile(filepath.Join(k.folder, complete)); err == nil {
		k.release = strings.TrimSpace(string(release))
		return k, nil
	}
	if err := os.RemoveAll(k.folder); err != nil {
		return nil, err
	}
	if err := k.download(ctx, pkg, folder); err != nil {
		return nil, fmt.Errorf("download a kernel for the guest: %w", err)
	}
	return k, os.WriteFile(filepath.Join(k.folder, complete), []byte(k.release+"\n"), 0o644)
}

func (k *guestKernel) download(ctx context.Context, pkg, folder string) error {
	work, err := os.MkdirTemp(folder, "download")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work) //nolint:errcheck // a temporary folder
	name, err := fetchImage(ctx, pkg, work)
	if err != nil {
		return err
	}
	packages, err := filepath.Glob(filepath.Join(work, "*.deb"))
	if err != nil {
		return err
	}
	for _, file := range packages {
		if err := run(ctx, work, "dpkg-deb", "-x", file, "."); err != nil {
			return err
		}
	}
	modules, err := filepath.Glob(filepath.Join(work, "lib/modules/*"))
	if err == nil && len(modules) == 0 {
		modules, err = filepath.Glob(filepath.Join(work, "usr/lib/modules/*"))
	}
	images, imageErr := filepath.Glob(filepath.Join(work, "boot/vmlinuz-*"))
	if imageErr == nil && len(images) == 0 { // split packages keep it beside the modules
		images, imageErr = filepath.Glob(filepath.Join(work, "usr/lib/modules/*/vmlinuz"))
	}
	if err = errors.Join(err, imageErr); err != nil || len(modules) != 1 || len(images) != 1 {
		return errors.Join(err, fmt.Errorf("%s holds kernels %q and modules %q; want one of each", name, images, modules))
	}
	k.release = filepath.Base(modules[0])
	// What networks have nothing to do with is most of it. Of the cards' drivers, only the emulated one stays.
	drivers := filepath.Join(modules[0], "kernel/drivers/net")
	if err := os.Rename(filepath.Join(drivers, "ethernet/intel/e1000"), filepath.Join(drivers, "e1000")); err != nil {
		return err
	}
	for _, part := range []string{"sound", "drivers/gpu", "drivers/media", "drivers/staging", "drivers/infiniband", "drivers/net/ethernet", "drivers/net/wireless", "drivers/scsi", "drivers/usb", "drivers/iio", "drivers/hwmon"} {
		if err := os.RemoveAll(filepath.Join(modules[0], "kernel", part)); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(filepath.Join(k.folder, "lib/modules"), 0o755); err != nil {
		return err
	}
	if err := os.Rename(images[0], filepath.Join(k.folder, "vmlinuz")); err != nil {
		return err
	}
	if err := os.Rename(modules[0], k.tree()); err != nil {
		return err
	}
	// The guest would take much longer to unpack them, at each start.
	if err := run(ctx, k.tree(), "find", "kernel/net", "kernel/lib", "-name", "*.ko.xz", "-exec", "xz", "--decompress", "{}", "+"); err != nil {
		return err
	}
	return run(ctx, work, "/sbin/depmod", "-b", k.folder, k.release)
}

// tree is the folder of all modules.
func (k *guestKernel) tree() string { return filepath.Join(k.folder, "lib/modules", k.release) }

// moduleFiles are those to load for modules with these names, each after those it needs.
func (k *guestKernel) moduleFiles(ctx context.Context, names ...string) ([]string, error) {
	var files []string
	seen := make(map[string]bool)
	for _, name := range names {
		out, err := exec.CommandContext(ctx, "/sbin/modprobe", "-d", k.folder, "-S", k.release, "--show-depends", name).CombinedOutput()
		if err != nil {
			return nil, fmt.Errorf("module %s: %w: %s", name, err, out)
		}
		for line := range strings.Lines(string(out)) {
			// A module that is built in says "builtin".
			if words := strings.Fields(line); len(words) > 1 && words[0] == "insmod" && !seen[words[1]] {
				seen[words[1]] = true
				files = append(files, words[1])
			}
		}
	}
	return files, nil
}

func run(ctx context.Context, folder, program string, arguments ...string) error {
	cmd := exec.CommandContext(ctx, program, arguments...)
	cmd.Dir = folder
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", program, err, out)
	}
	return nil
}
