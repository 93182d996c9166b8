package survey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/kernel/sysctl"
)

// Take inspects the machine. It returns an error only if the host's namespace cannot be opened; other failures are in
// Report.Errors.
func Take(ctx context.Context, options Options) (*Report, error) {
	host, err := netns.Open(options.HostNamespace)
	if err != nil {
		return nil, cnm.Wrap("inspect the host", err)
	}
	defer host.Close() //nolint:errcheck // read only
	t := &surveyor{options: options, host: host, report: &Report{Sysctls: make(map[string]string), Programs: make(map[string]string)}}
	for _, source := range []struct {
		name string
		read func(context.Context) error
		path bool
	}{
		{"kernel", t.release, false},
		{"namespace", t.space, true},
		{"abilities", t.abilities, false},
		{"sysctls", t.sysctls, true},
		{"firewall", t.chains, true},
		{"iptables-legacy", t.legacy, true},
		{"bus", t.bus, options.Firewalld},
		{"connections", t.connections, false},
		{"neighbour tables", t.neighborTables, false},
		{"sockets", t.sockets, true},
		{"programs", t.programs, true},
		{"folders", t.folders, true},
	} {
		if options.PathOnly && !source.path {
			continue
		}
		err := ctx.Err()
		if err == nil {
			err = source.read(ctx)
		}
		if err != nil {
			t.report.Errors = append(t.report.Errors, cnm.Wrap("inspect "+source.name, err))
			t.report.Unread = append(t.report.Unread, source.name)
		}
	}
	return t.report, nil
}

// surveyor holds the state of one Take call.
type surveyor struct {
	options Options
	host    *netns.Namespace
	report  *Report
}

func (t *surveyor) release(context.Context) error {
	t.report.Release = kernel.Release()
	return nil
}

func (t *surveyor) space(ctx context.Context) (err error) {
	t.report.Host, err = look(ctx, t.host)
	if t.options.HostNamespace == "" {
		for i, link := range t.report.Host.Links {
			t.report.Host.Links[i].Manager = managerOf(link.index)
		}
	}
	return err
}

func (t *surveyor) sysctls(context.Context) error {
	dir := sysctl.New(nil, t.host.Do)
	defer dir.Close() //nolint:errcheck // read only
	var errs []error
	for _, key := range t.options.Sysctls {
		value, err := dir.Read(key)
		switch {
		case err == nil:
			t.report.Sysctls[key] = value
		case !errors.Is(err, cnm.NotFound):
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// connections reads the current and maximum size of the conntrack table. Without conntrack these sysctls are missing.
func (t *surveyor) connections(context.Context) error {
	dir := sysctl.New(nil, t.host.Do)
	defer dir.Close() //nolint:errcheck // read only
	for key, to := range map[string]*int{
		"net/netfilter/nf_conntrack_count": &t.report.Connections,
		"net/netfilter/nf_conntrack_max":   &t.report.MaxConnections,
	} {
		text, err := dir.Read(key)
		if errors.Is(err, cnm.NotFound) {
			continue
		}
		if err != nil {
			return err
		}
		if *to, err = strconv.Atoi(strings.TrimSpace(text)); err != nil {
			return cnm.E("sysctl "+key, cnm.Internal, err)
		}
	}
	return nil
}

// programs locates the firewall commands, also in the sbin directories that a service's PATH may lack.
func (t *surveyor) programs(context.Context) error {
	for _, name := range []string{"nft", "iptables", "iptables-restore", "ip6tables-restore", "iptables-save", "ip6tables-save",
		"iptables-legacy-save", "ip6tables-legacy-save", "firewall-cmd", "ufw", "conntrack"} {
		for _, folder := range []string{"", "/usr/sbin", "/sbin"} {
			if path, err := exec.LookPath(filepath.Join(folder, name)); err == nil {
				t.report.Programs[name] = path
				break
			}
		}
	}
	return nil
}

// fileSystems returns the names of common file systems by magic number (include/uapi/linux/magic.h).
func fileSystems() map[int64]string {
	return map[int64]string{
		unix.EXT4_SUPER_MAGIC: "ext4", unix.XFS_SUPER_MAGIC: "xfs", unix.BTRFS_SUPER_MAGIC: "btrfs", unix.TMPFS_MAGIC: "tmpfs",
		unix.RAMFS_MAGIC: "ramfs", unix.OVERLAYFS_SUPER_MAGIC: "overlay", unix.NFS_SUPER_MAGIC: "nfs", unix.SQUASHFS_MAGIC: "squashfs",
		unix.F2FS_SUPER_MAGIC: "f2fs", unix.FUSE_SUPER_MAGIC: "fuse",
	}
}

func (t *surveyor) folders(context.Context) error {
	var errs []error
	for _, path := range t.options.Folders {
		var file unix.Stat_t
		var system unix.Statfs_t
		err := cmp.Or(unix.Stat(path, &file), unix.Statfs(path, &system))
		if errors.Is(err, unix.ENOENT) {
			continue
		}
		if err != nil {
			errs = append(errs, errno.Wrap(fmt.Sprintf("directory %q", path), err))
			continue
		}
		size := uint64(system.Bsize)
		t.report.Folders = append(t.report.Folders, Folder{
			Path: path, Kind: cmp.Or(fileSystems()[system.Type], fmt.Sprintf("%#x", system.Type)),
			Size: system.Blocks * size, Available: system.Bavail * size,
			Files: system.Files, FilesAvailable: system.Ffree,
			ReadOnly: system.Flags&unix.ST_RDONLY != 0, Mode: file.Mode & 0o7777, Owner: file.Uid,
		})
	}
	return errors.Join(errs...)
}

// Run runs a diagnostic command in a namespace and returns its output. ctx limits its run time.
func Run(ctx context.Context, namespace, program string, arguments ...string) ([]byte, error) {
	n, err := netns.Open(namespace)
	if err != nil {
		return nil, err
	}
	defer n.Close() //nolint:errcheck // read only
	return run(ctx, n, program, arguments...)
}

func run(ctx context.Context, n *netns.Namespace, program string, arguments ...string) (out []byte, err error) {
	err = n.Do(func() error {
		// The process inherits this thread's namespace.
		command := exec.CommandContext(ctx, program, arguments...)
		command.Env = append(os.Environ(), "LC_ALL=C")
		out, err = command.Output()
		var exit *exec.ExitError
		if errors.As(err, &exit) && len(exit.Stderr) > 0 {
			first, _, _ := strings.Cut(strings.TrimSpace(string(exit.Stderr)), "\n")
			err = fmt.Errorf("%w: %s", err, first)
		}
		if ctx.Err() != nil {
			return cnm.E("", cnm.Timeout, fmt.Errorf("%s: %w", strings.Join(slices.Concat([]string{program}, arguments), " "), ctx.Err()))
		}
		return cnm.Wrap(strings.Join(slices.Concat([]string{program}, arguments), " "), err)
	})
	return out, err
}
