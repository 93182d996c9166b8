package placement

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/internal/composefile"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

func below(path, directory string) bool {
	return strings.HasPrefix(path+"/", strings.TrimSuffix(directory, "/")+"/")
}

// isSystemPath reports whether a path is part of a host itself, so that each host rightly has its own.
func isSystemPath(path string) bool {
	return path == "/" || slices.ContainsFunc([]string{"/dev", "/proc", "/sys", "/run", "/var/run", "/lib/modules"}, func(d string) bool { return below(path, d) })
}

// holdsData reports whether a container can leave data in a mount.
func holdsData(v types.ServiceVolumeConfig) bool {
	return !v.ReadOnly && (v.Type == types.VolumeTypeVolume || (v.Type == types.VolumeTypeBind && !isSystemPath(v.Source)))
}

// isOnHost reports whether a mount holds data that stays on one host, unlike that of NFS or tmpfs.
func (p *Plan) isOnHost(v types.ServiceVolumeConfig) bool {
	volume := p.project.Volumes[v.Source]
	remote := slices.Contains([]string{"nfs", "nfs4", "cifs", "smb3", "ceph", "glusterfs", "tmpfs"}, volume.DriverOpts["type"])
	return holdsData(v) && !remote
}

// paths returns the host paths that a service mounts, and for each whether Docker may create it.
func (p *Plan) paths(s types.ServiceConfig) map[string]bool {
	out := map[string]bool{}
	for _, v := range s.Volumes {
		if v.Type == types.VolumeTypeBind {
			out[v.Source] = createsPath(v)
		} else if options := p.project.Volumes[v.Source].DriverOpts; strings.Contains(options["o"], "bind") {
			out[options["device"]] = false
		}
	}
	for _, secret := range s.Secrets {
		out[p.project.Secrets[secret.Source].File] = false
	}
	for _, config := range s.Configs {
		out[p.project.Configs[config.Source].File] = false
	}
	delete(out, "")
	return out
}

// Paths returns the paths about which CheckStart needs to know on every host.
func (p *Plan) Paths() []string {
	out := []string{pluginSocket}
	for _, s := range p.services {
		out = append(out, sorted(p.paths(s))...)
	}
	return slices.Compact(slices.Sorted(slices.Values(out)))
}

func (c *checker) checkPaths(h *Facts, share []string) {
	var toCopy []string
	for _, name := range share {
		paths := c.paths(c.services[name])
		for _, path := range sorted(paths) {
			switch {
			case h.Paths == nil:
				c.warn("%s is not reached over SSH, so its bind-mounted files are not checked", h.Name)
			case h.Paths[path] != Missing:
			case c.Here[path] == Missing && paths[path]:
				if h.Name != c.Plan.Hosts[0].Name { // there Docker does it
					c.Directories[h.Name] = append(c.Directories[h.Name], path)
				}
			case c.Here[path] == Missing || isSystemPath(path):
				c.refuse("%s lacks %q, which service %q mounts; create it there", h.Name, path, name)
			case !slices.Contains(toCopy, path):
				toCopy = append(toCopy, path)
			}
		}
	}
	if len(toCopy) > 0 {
		c.refuse("%s lacks files that its services mount; copy them: %s", h.Name, c.copyCommand(h, toCopy))
	}
}

// copyCommand returns a command that copies paths to the same place on a host, with their owners. No path reaches that host's shell.
func (p *Plan) copyCommand(h *Facts, paths []string) string {
	words := func(list ...string) (out string) {
		for _, word := range list {
			out += " " + shellcmd.Word(word)
		}
		return out
	}
	var exclude string
	if slices.ContainsFunc(paths, func(path string) bool { return below(p.project.WorkingDir, filepath.Clean(path)) }) {
		exclude = words("--exclude="+composefile.FoundName, "--exclude="+composefile.ListedName) // they would start this host's services there
	}
	return "tar --numeric-owner -cPf -" + exclude + words(paths...) + " | ssh" + words(h.SSH...) + " tar -xpPf -"
}

// mounts returns a function that reports whether a service mounts the same data.
func mounts(v types.ServiceVolumeConfig) func(types.ServiceConfig) bool {
	return func(s types.ServiceConfig) bool {
		return slices.ContainsFunc(s.Volumes, func(other types.ServiceVolumeConfig) bool { return other.Source == v.Source })
	}
}

func (p *Plan) describe(v types.ServiceVolumeConfig) string {
	if v.Type == types.VolumeTypeBind {
		return fmt.Sprintf("directory %q", v.Source)
	}
	return "volume " + p.project.Volumes[v.Source].Name
}

func (c *checker) warnOfCopies(s types.ServiceConfig) {
	for _, v := range s.Volumes {
		if hosts := c.hostsOf(mounts(v)); v.Source != "" && c.isOnHost(v) && c.Here[v.Source] != File && len(hosts) > 1 {
			c.warn("service %q writes to %s, and each of %s has its own", s.Name, c.describe(v), list(hosts))
		}
	}
}

// checkMove refuses to run a service without data that it has on a host which is no longer one of its own.
func (c *checker) checkMove(s types.ServiceConfig) {
	stays := slices.ContainsFunc(c.Hosts, func(h *Facts) bool { return c.Runs(h.Name, s.Name) && c.has(h, s.Name) })
	for _, h := range c.Hosts {
		var left []string
		switch {
		case c.Runs(h.Name, s.Name):
		case c.has(h, s.Name):
			left = c.mountedData(h, s, stays)
		case !stays:
			left = c.restingData(h, s)
		}
		if len(left) > 0 {
			c.refuse("service %q would leave its data on %s: %s; keep it on that host, or copy the data and run: %s",
				s.Name, h.Name, list(slices.Compact(slices.Sorted(slices.Values(left)))), shellcmd.New("dnet compose up").Flag("--leave-data", s.Name))
		}
	}
}

func (p *Plan) has(h *Facts, service string) bool {
	return slices.Contains(h.Services(p.project.Name), service)
}

// mountedData describes what a service's containers on a host write to. That includes the anonymous volumes of their image,
// unless the service only loses a replica.
func (c *checker) mountedData(h *Facts, s types.ServiceConfig, stays bool) (out []string) {
	for _, container := range h.Containers {
		for _, m := range container.Mounts {
			i := slices.IndexFunc(s.Volumes, func(v types.ServiceVolumeConfig) bool {
				return filepath.Clean(v.Target) == m.Destination && v.Source != ""
			})
			switch {
			case container.Service(c.project.Name) != s.Name || !m.RW || (i >= 0 && !c.isOnHost(s.Volumes[i])):
			case m.Type == types.VolumeTypeVolume && i >= 0:
				out = append(out, "volume "+m.Name)
			case m.Type == types.VolumeTypeVolume && !stays:
				out = append(out, fmt.Sprintf("the volume at %q", m.Destination))
			case m.Type == types.VolumeTypeBind && !isSystemPath(m.Source) && h.Paths[m.Source] != File:
				out = append(out, fmt.Sprintf("directory %q", m.Source))
			}
		}
	}
	return out
}

// restingData describes the data on a host that a service without containers has probably used, as after down.
func (c *checker) restingData(h *Facts, s types.ServiceConfig) (out []string) {
	for _, v := range s.Volumes {
		exists := func(h *Facts) bool {
			return h.Paths[v.Source] == Directory || slices.Contains(h.Volumes, Volume{c.project.Volumes[v.Source].Name})
		}
		if v.Source == "" || !c.isOnHost(v) || !exists(h) {
			continue
		}
		atHome := slices.ContainsFunc(c.Hosts, func(home *Facts) bool { return c.Runs(home.Name, s.Name) && exists(home) })
		// Another service of that host explains the data. So does being the original, here, of a directory that was copied.
		explained := slices.Contains(c.hostsOf(mounts(v)), h.Name)
		inUse := explained && len(h.Services(c.project.Name)) > 0
		original := v.Type == types.VolumeTypeBind && h.SSH == nil
		if !inUse && (!atHome || (!explained && !original)) {
			out = append(out, c.describe(v))
		}
	}
	return out
}
