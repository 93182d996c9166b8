package setup

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/release"
)

// installed returns the first of the paths that exists below o.Root, or "" if none does.
func (o Options) installed(paths ...string) string {
	for _, path := range paths {
		if _, err := os.Stat(filepath.Join(o.Root, path)); err == nil {
			return path
		}
	}
	return ""
}

func errNotInstalled(what string) error {
	return cnm.E("", cnm.NotFound, fmt.Errorf("%s is not installed; install the package, or run make install", what))
}

// Podman returns the plan for "dnet setup podman", which adds systemd drop-in files. One drop-in makes the dnet daemon
// depend on podman's API socket, from which the daemon reads container labels and health. The other drop-ins order
// Quadlet units after the dnet daemon.
func Podman(o Options) (*Plan, error) {
	p := &Plan{Activate: [][]string{{"systemctl", "daemon-reload"}}}
	if !o.Undo {
		// Look for dnet's netavark plugin in the directories that podman searches by default (netavark_plugin_dirs).
		if o.installed("/usr/local/libexec/netavark/dnet", "/usr/libexec/netavark/dnet", "/usr/local/lib/netavark/dnet", "/usr/lib/netavark/dnet") == "" {
			return nil, errNotInstalled("the netavark plugin")
		}
		p.Activate = append(p.Activate, []string{"systemctl", "start", "podman.socket"})
		if o.live() {
			p.notePodman(string(output("podman", "--version")))
		}
	}
	err := p.file(filepath.Join(o.Root, "/etc/systemd/system/dnet.service.d/podman.conf"), marker+"\n[Unit]\nWants=podman.socket\nAfter=podman.socket\n", o.Undo)
	for _, kind := range []string{"container", "pod", "kube", "network"} {
		path := filepath.Join(o.Root, "/etc/containers/systemd", kind+".d/dnet.conf")
		err = errors.Join(err, p.file(path, marker+"\n[Unit]\nAfter=dnet.service\n", o.Undo))
	}
	return p, err
}

// notePodman adds a note if podman is too old to support drop-in files that apply to all Quadlet units. version is the
// output of "podman --version".
func (p *Plan) notePodman(version string) {
	number := release.Number(strings.TrimPrefix(version, "podman version "))
	if release.IsKnownBefore(number, "5.2") {
		p.note("podman %s does not read container.d, which needs 5.2: add After=dnet.service under [Unit] in each Quadlet file that uses a dnet network", number)
	}
}

// Network describes a dnet network for which a CNI configuration is written for containerd.
type Network struct {
	Name, Driver string
	// Socket is the path of the daemon's socket.
	Socket string
}

func (n Network) conflist() string {
	quoted := func(text string) []byte {
		out, _ := json.Marshal(text) // encoding a string cannot fail
		return out
	}
	return fmt.Sprintf(`{"cniVersion": "0.4.0", "name": %s, "plugins": [{"type": "dnet-cni", "driver": %s, "socket": %s,
  "capabilities": {"aliases": true, "ips": true, "mac": true, "portMappings": true}}]}
`, quoted(n.Name), quoted(n.Driver), quoted(n.Socket))
}

// Containerd returns the plan for "dnet setup containerd". The plan symlinks the CNI plugins into /opt/cni/bin. It also
// writes a CNI configuration for each network, and a resolv.conf for the ctr command. With o.Undo, the networks
// argument is ignored, and the plan removes every CNI configuration that setup wrote.
func Containerd(o Options, networks []Network) (*Plan, error) {
	p, dir := &Plan{}, filepath.Join(o.Root, "/etc/cni/net.d")
	for _, name := range []string{"dnet-cni", "dnet-cni-client"} {
		sources, path := []string{"/usr/local/lib/cni/" + name, "/usr/lib/cni/" + name}, filepath.Join(o.Root, "/opt/cni/bin", name)
		target, _ := os.Readlink(path) // target is empty if path is not a symbolic link
		if o.Undo && slices.Contains(sources, target) {
			p.Changes = append(p.Changes, Change{Path: path, Was: target, Link: true})
		}
		if _, err := os.Lstat(path); o.Undo || err == nil {
			continue
		}
		if target = o.installed(sources...); target == "" {
			return nil, errNotInstalled(name)
		}
		p.Changes = append(p.Changes, Change{Path: path, Is: target, Link: true})
	}
	if o.Undo {
		networks = configured(dir)
	}
	err := p.file(filepath.Join(o.Root, "/etc/cni/resolv.conf"), marker+"\nnameserver 127.0.0.11\n", o.Undo)
	for _, n := range networks {
		if filepath.Base(n.Name) != n.Name {
			return nil, cnm.E("", cnm.Invalid, fmt.Errorf("network %q: CNI names have no slash", n.Name))
		}
		err = errors.Join(err, p.file(filepath.Join(dir, "dnet-"+n.Name+".conflist"), n.conflist(), o.Undo))
	}
	if all, _ := filepath.Glob(filepath.Join(dir, "*.conf*")); !o.Undo && len(networks) > 0 && len(all) > 0 && filepath.Base(all[0]) < "dnet-"+networks[0].Name+".conflist" {
		p.note("ctr and crictl use only the first configuration by name, which is %s", all[0])
	}
	return p, err
}

// configured returns the networks for which Containerd has written a CNI configuration in dir. It recognises the files
// by their name and structure.
func configured(dir string) (out []Network) {
	paths, _ := filepath.Glob(filepath.Join(dir, "dnet-*.conflist")) // Glob fails only on a malformed pattern
	for _, path := range paths {
		var list struct {
			Name    string
			Plugins []Network
		}
		if text, err := os.ReadFile(path); err == nil && json.Unmarshal(text, &list) == nil && len(list.Plugins) == 1 && filepath.Base(path) == "dnet-"+list.Name+".conflist" {
			list.Plugins[0].Name = list.Name
			out = append(out, list.Plugins[0])
		}
	}
	return out
}
