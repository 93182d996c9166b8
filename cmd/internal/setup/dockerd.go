package setup

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
	"github.com/docker/libnetwork/internal/util/release"
)

// dockerd describes the Docker daemon on this host. The zero value stands for a Docker version before 28 with default
// settings.
type dockerd struct {
	// arguments is the command line of the running process.
	arguments []string
	// directory is the working directory of the running dockerd.
	directory string
	// current is true for Docker 28 or later. These versions create a container's network namespace before they call
	// network plugins.
	current bool
	// nftables is true if Docker reports nftables as its firewall backend.
	nftables bool
	// detached lists Docker's macvlan and ipvlan networks, whose containers cannot reach the host.
	detached []string
	// started is when the running dockerd started, or zero if none runs.
	started time.Time
}

// findDockerd returns the version and settings of this host's Docker daemon. It reads the command line and working
// directory of the dockerd process. If o.Root is not "/", or o.Undo or o.NoDNS is set, it stops there. Otherwise it
// also queries Docker's API, and inspects the installed binary if Docker is stopped or the query fails.
func findDockerd(ctx context.Context, o Options) (d dockerd) {
	pid, _ := os.ReadFile(filepath.Join(o.Root, "/run/docker.pid")) // ignore errors: Docker may not be running
	process := filepath.Join(o.Root, "/proc", strings.TrimSpace(string(pid)))
	if all := processes(o, "dockerd"); len(all) > 0 && !slices.Contains(all, process) {
		process = all[0]
	}
	if process != filepath.Join(o.Root, "/proc") {
		d.arguments, d.started = argumentsOf(process), startOf(process, "dockerd")
		d.directory, _ = os.Readlink(process + "/cwd") // ignore errors: the directory is needed only to resolve a relative --config-file path
	}
	if !o.live() || o.Undo || o.NoDNS {
		return d
	}
	if err := d.ask(ctx, o.DockerSocket); err != nil {
		d.current = installedIsCurrent()
	}
	return d
}

// processes returns the /proc directories of a program's processes in our network namespace.
func processes(o Options, program string) (out []string) {
	if !o.live() {
		return nil
	}
	own, _ := os.Readlink("/proc/self/ns/net")     // ignore errors: without /proc, no process is found anyway
	names, _ := filepath.Glob("/proc/[0-9]*/comm") // Glob fails only on a malformed pattern
	for _, name := range names {
		if text, err := os.ReadFile(name); err != nil || string(text) != program+"\n" {
			continue
		}
		if namespace, err := os.Readlink(filepath.Dir(name) + "/ns/net"); err == nil && namespace == own {
			out = append(out, filepath.Dir(name))
		}
	}
	return out
}

func argumentsOf(process string) []string {
	text, _ := os.ReadFile(process + "/cmdline") // ignore errors: the process may have exited
	return strings.Split(string(text), "\x00")
}

// configFile returns the path of daemon.json.
func (d dockerd) configFile() string { return dockerapi.ConfigFile(d.arguments, d.directory) }

// ask queries Docker's API for its version, firewall backend and networks, and stores the results in d.
func (d *dockerd) ask(ctx context.Context, socket string) error {
	// Detect Docker 28 by its API version, 1.48. The release number cannot be used, because builds from source do not
	// report a usable one.
	const firstCurrent, patience = "1.48", 10 * time.Second
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	client := dockerapi.New(socket)
	defer client.CloseIdle()
	version, err := dockerapi.Get[struct{ APIVersion string }](ctx, client, "/version")
	if err != nil {
		return err
	}
	if release.Number(version.APIVersion) == "" {
		return fmt.Errorf("unknown version of Docker's API: %q", version.APIVersion)
	}
	d.current = !release.IsBefore(version.APIVersion, firstCurrent)
	info, err := dockerapi.Get[struct{ FirewallBackend struct{ Driver string } }](ctx, client, "/info")
	if err != nil {
		return err
	}
	d.nftables = strings.HasPrefix(info.FirewallBackend.Driver, "nftables")
	networks, err := dockerapi.Get[[]struct{ Name, Driver string }](ctx, client, "/networks")
	for _, n := range networks {
		if n.Driver == "macvlan" || n.Driver == "ipvlan" {
			d.detached = append(d.detached, n.Name)
		}
	}
	slices.Sort(d.detached)
	return err
}

// installedIsCurrent reports whether the installed dockerd is version 28 or later. It looks in the help text for a flag
// that version 28 introduced.
func installedIsCurrent() bool {
	return bytes.Contains(output("dockerd", "--help"), []byte("--ip-forward-no-drop"))
}
