package placement

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/internal/composefile"
)

// maxNamed is how many files a message names.
const maxNamed = 20

// isSystemPath reports whether a path is part of a host itself, so that each host rightly has its own.
func isSystemPath(path string) bool {
	return path == "/" || belowAny(path, []string{"/dev", "/proc", "/sys", "/run", "/var/run", "/lib/modules"})
}

// isHostSpecificPath reports whether a path is expected to differ between hosts: a system path, or a path such as
// /etc/hostname that containers mount to learn about their host.
func isHostSpecificPath(path string) bool {
	return isSystemPath(path) || path == "/etc" || belowAny(path, []string{
		"/usr", "/lib", "/var/log", "/var/lib/docker", "/etc/group", "/etc/hostname", "/etc/hosts", "/etc/localtime",
		"/etc/machine-id", "/etc/os-release", "/etc/passwd", "/etc/resolv.conf", "/etc/timezone",
	})
}

func belowAny(path string, directories []string) bool {
	return slices.ContainsFunc(directories, func(directory string) bool { return mounted.Below(path, directory) })
}

// pathsOverlap reports whether one of two paths contains the other.
func pathsOverlap(one, other string) bool {
	return mounted.Below(one, other) || mounted.Below(other, one)
}

// hostPath is a path of the host that a service mounts.
type hostPath struct {
	// writable is true if the container may write to it, and created if Docker creates it when it is missing.
	writable, created bool
}

// mountedPaths returns the host paths that a service mounts.
func (p *Placement) mountedPaths(s types.ServiceConfig) map[string]hostPath {
	paths := map[string]hostPath{}
	add := func(path string, use hostPath) {
		if path != "" {
			path = filepath.Clean(path)
			use.writable = use.writable || paths[path].writable // a path may be mounted twice
			paths[path] = use
		}
	}

	for _, hook := range s.PreStart { // s is a copy
		s.Volumes = slices.Concat(s.Volumes, hook.Volumes)
		s.Secrets = slices.Concat(s.Secrets, hook.Secrets)
		s.Configs = slices.Concat(s.Configs, hook.Configs)
	}

	for _, v := range s.Volumes {
		isCreated := v.Type == types.VolumeTypeBind && v.Bind != nil && bool(v.Bind.CreateHostPath)
		add(p.sourcePath(v), hostPath{writable: !v.ReadOnly, created: isCreated})
	}
	for _, secret := range s.Secrets {
		add(p.project.Secrets[secret.Source].File, hostPath{})
	}
	for _, config := range s.Configs {
		add(p.project.Configs[config.Source].File, hostPath{})
	}
	return paths
}

// sourcePath returns the host path behind a bind mount, or behind a named volume with the option "o: bind". It returns
// "" for other mounts.
func (p *Placement) sourcePath(v types.ServiceVolumeConfig) string {
	if v.Type == types.VolumeTypeBind {
		return filepath.Clean(v.Source)
	}
	return bindDevice(p.project.Volumes[v.Source].DriverOpts)
}

// Paths returns the paths about which a plan needs to know on every host.
func (p *Placement) Paths() []string {
	out := []string{pluginSocket} // it shows whether Docker has dnet's network driver
	for _, s := range p.services {
		out = append(out, sortedKeys(p.mountedPaths(s))...)
	}
	return slices.Compact(slices.Sorted(slices.Values(out)))
}

// writablePaths returns the paths that the services of all profiles may write to.
func (p *Placement) writablePaths() (out []string) {
	for _, s := range p.services {
		for path, use := range p.mountedPaths(s) {
			if use.writable {
				out = append(out, path)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(out)))
}

// copiedMounts returns the mount sources of some services that a deployment copies to other hosts: the paths in the
// project's directory that no service mounts writable.
func (p *Placement) copiedMounts(services []string) (out []string) {
	writable := p.writablePaths()
	for _, name := range services {
		for path := range p.mountedPaths(p.services[name]) {
			if mounted.Below(path, p.project.WorkingDir) && !slices.Contains(writable, path) {
				out = append(out, path)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(out)))
}

// comparedMounts returns the mount sources on a host that are compared with the project's files, but not copied. A
// replica's mount is compared to warn of replicas with different files. The writable mount of a service that has no
// container, and is placed elsewhere, is compared to find data that the service has left on this host.
func (p *Placement) comparedMounts(s Survey, h *Facts, services []string) (out []string) {
	copied := p.copiedMounts(services)
	for _, name := range services {
		hasContainer := slices.ContainsFunc(s.Hosts, func(other *Facts) bool { return p.hasContainerOn(other, name) })
		for path, use := range p.mountedPaths(p.services[name]) {
			isUncopiedOnReplica := p.Replicated(name) && p.IsPlacedOn(h.Name, name) && !slices.Contains(copied, path)
			mayHoldDataLeftBehind := use.writable && !hasContainer && !p.IsPlacedOn(h.Name, name)
			isComparable := mounted.Below(path, p.project.WorkingDir) || !isHostSpecificPath(path)

			if isComparable && (isUncopiedOnReplica || mayHoldDataLeftBehind) {
				out = append(out, path)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(out)))
}

// LocalFileQuery returns what a plan for some services needs to know about the project's own files.
func (p *Placement) LocalFileQuery(services []string) mounted.Query {
	return mounted.Query{
		Project:   p.project.Name,
		Directory: p.project.WorkingDir,
		Copied:    p.copiedMounts(services),
		Mounts:    p.copiedMounts(p.All()),
		Data:      append(p.writablePaths(), p.privatePaths()...),
		Writable:  p.writablePaths(),
	}
}

// FileQuery returns what a plan for some services needs to know about another host's files.
func (p *Placement) FileQuery(s Survey, h *Facts, services []string) mounted.Query {
	q := p.LocalFileQuery(p.ServicesOn(h.Name, services))
	q.Compared = p.comparedMounts(s, h, services)

	// A path that any container can write to, even one of another project, may hold data and must not be overwritten.
	for _, c := range h.Containers {
		for _, source := range h.writableSources(c) {
			addOnce(&q.Writable, source)
		}
	}
	return q
}

// mountSource returns the host's path behind a container's mount, or "".
func (h *Facts) mountSource(m Mount) string {
	source := m.Source

	// For a volume that binds a directory, m.Source is Docker's mount point rather than that directory.
	for _, v := range h.Volumes {
		if v.Name == m.Name && bindDevice(v.Options) != "" {
			source = bindDevice(v.Options)
		}
	}

	if !filepath.IsAbs(source) { // as for a tmpfs
		return ""
	}
	return filepath.Clean(source)
}

// MountSources returns the paths that any container of a host mounts, whether it runs or not.
func (h *Facts) MountSources() (out []string) {
	for _, c := range h.Containers {
		for _, m := range c.Mounts {
			if source := h.mountSource(m); source != "" {
				out = append(out, source)
			}
		}
	}
	return out
}

func (h *Facts) writableSources(c Container) (out []string) {
	for _, m := range c.Mounts {
		if source := h.mountSource(m); m.RW && source != "" {
			out = append(out, source)
		}
	}
	return out
}

// findWriter returns the name of a container that may write to one of some paths, or "".
func (h *Facts) findWriter(paths ...string) string {
	for _, c := range h.Containers {
		if slices.ContainsFunc(paths, func(path string) bool { return belowAny(path, h.writableSources(c)) }) {
			return c.Name()
		}
	}
	return ""
}

// bindDevice returns the path that a volume of the local driver binds, or "".
func bindDevice(options map[string]string) string {
	if !strings.Contains(options["o"], "bind") || options["device"] == "" {
		return ""
	}
	return filepath.Clean(options["device"])
}

// copiesPath reports whether the plan keeps a host's path equal to the project's.
func (p *filePlanner) copiesPath(h *Facts, path string) bool {
	if h.Files == nil || p.originals == nil || p.isFrozenByRollback(h, path) { // nil: the files were not scanned
		return false
	}
	return slices.Contains(p.copiedMounts(p.All()), path) && mounted.Copies(p.originals, h.Files, path)
}

// checkPaths refuses to let Docker mount an empty directory in the place of files that the plan does not copy.
// moving has the paths that come along with their services.
func (p *filePlanner) checkPaths(h *Facts, services, moving []string) Plan {
	var toCopy []string
	for _, name := range services {
		paths := p.mountedPaths(p.services[name])
		if h.Paths == nil && len(paths) > 0 {
			p.warn("%s is not reached over SSH, so its bind-mounted files are not checked", h.Name)
			return p.take()
		}

		for _, path := range sortedKeys(paths) {
			if belowAny(path, moving) || !p.willLackPath(h, path, paths[path]) {
				continue
			}

			isMissingLocally := p.localPaths[path] == Missing || !p.HasFiles()
			belongsToSystem := isSystemPath(path) && !mounted.Below(path, p.project.WorkingDir)
			if isMissingLocally || belongsToSystem { // a copy from this host is no remedy
				p.refuse("%s lacks %q, which service %q mounts; create it there", h.Name, path, name)
			} else {
				addOnce(&toCopy, path)
			}
		}
	}

	if len(toCopy) > 0 {
		p.refuseUncopied(h, toCopy)
	}

	return p.take()
}

// willLackPath reports whether a mount's source is missing on a host, and nothing is going to supply it.
func (p *filePlanner) willLackPath(h *Facts, path string, use hostPath) bool {
	if h.Paths[path] != Missing {
		return false
	}

	// If the local host lacks the path too, the empty directory that Docker creates is what the user expects.
	isMeantToStartEmpty := p.localPaths[path] == Missing && use.created

	return !isMeantToStartEmpty && !p.copiesPath(h, path)
}

// refuseUncopied refuses the command because a host lacks some local paths. The message has the commands that copy
// them.
func (p *filePlanner) refuseUncopied(h *Facts, toCopy []string) {
	if p.Checkout != nil {
		p.refuseUncopiedData(h, toCopy)
		return
	}

	if writers := p.findLocalWriters(toCopy); len(writers) > 0 {
		stop := p.command(append([]string{"stop"}, writers...)...)
		p.refuse("%s lacks files that its services mount, and that a running container may write to; "+
			"a copy would miss later writes, so use this order:\n%s",
			h.Name, Numbered([]string{stop, p.copyCommand(h, toCopy), p.command("up")}))
		return
	}
	p.refuse("%s lacks files that its services mount; copy them: %s", h.Name, p.copyCommand(h, toCopy))
}

// findLocalWriters returns the services whose running containers on this host may write to any of some paths.
func (p *filePlanner) findLocalWriters(paths []string) (services []string) {
	if p.localHost() == nil {
		return nil
	}

	canWrite := func(m Mount) bool {
		return m.RW && slices.ContainsFunc(paths, func(path string) bool { return pathsOverlap(path, m.Source) })
	}
	for _, container := range filter(p.localHost().Containers, Container.Running) {
		name := container.Service(p.project.Name)
		if _, isInFile := p.services[name]; isInFile && slices.ContainsFunc(container.Mounts, canWrite) {
			addOnce(&services, name)
		}
	}

	return services
}

// copyCommand returns a shell command that copies local paths to the same place on another host, with their owners.
func (p *filePlanner) copyCommand(to *Facts, paths []string) string {
	if p.Checkout != nil {
		return p.copyFromCheckoutCommand(to, paths)
	}

	pack := []string{"tar", "--numeric-owner", "-cPf", "-"}
	containsProject := func(path string) bool { return mounted.Below(p.project.WorkingDir, path) }
	if slices.ContainsFunc(paths, containsProject) {
		// The overrides would start this host's services there.
		pack = append(pack, "--exclude="+composefile.FoundName, "--exclude="+composefile.ListedName)
	}

	source := withSudo(p.originals, commandLine(append(pack, paths...)...))
	unpack := strings.Fields(withSudo(p.fileReportOf(to), "tar -xpPf -"))
	return source + " | " + commandLine(append(to.sshCommand(), unpack...)...)
}

// fileReportOf returns the report on a host's files, or nil. A nil host is this one.
func (p *filePlanner) fileReportOf(h *Facts) *mounted.Report {
	if h == nil || h.IsLocal {
		return p.originals
	}
	return h.Files
}

// summarizePaths lists paths for a message.
func summarizePaths(paths []string) string {
	if len(paths) > maxNamed {
		return fmt.Sprintf("%s and %d more", commandLine(paths[:maxNamed]...), len(paths)-maxNamed)
	}
	return commandLine(paths...)
}

// fileChangesOf returns the staged changes below the mounts of some services on a host, without those that only
// record a checksum.
func (p *filePlanner) fileChangesOf(h *Facts, services ...string) []mounted.Change {
	if len(p.stagedChanges[h.Name]) == 0 {
		return nil
	}
	var roots []string
	for _, root := range p.copiedMounts(services) {
		roots = append(roots, h.Files.Trees[root].Real) // changes name paths with symbolic links resolved
	}
	return filter(p.stagedChanges[h.Name], func(change mounted.Change) bool {
		return change.Operation != mounted.Record && belowAny(change.Path, roots)
	})
}

// planInstallFiles plans to put the staged files of a step's services into place on its host, just before the step.
func (p *filePlanner) planInstallFiles(step Step) []Action {
	h := p.findHost(step.Host)
	install := InstallFiles{Step: step, Roots: p.WatchedMounts(step.Services...)}

	// The local host has nothing staged, but needs the action to record the user's own edits.
	cannotReceiveFiles := h.Files == nil && !h.IsLocal
	if len(install.Roots) == 0 || cannotReceiveFiles {
		return nil
	}

	for _, name := range step.Services {
		if len(p.fileChangesOf(h, name)) > 0 {
			install.Changed = append(install.Changed, name)
		}
	}
	for _, change := range p.fileChangesOf(h, step.Services...) {
		key := h.Name + " " + change.Path
		if !p.installed[key] { // an earlier step may have had the same mount
			install.Changes = append(install.Changes, change)
			p.installed[key] = true
		}
	}

	// dnet 0.7.0 keeps no copies of deleted files.
	if slices.ContainsFunc(install.Changes, mounted.Change.Deletes) && !h.Files.IsOld() {
		install.KeptIn = h.Files.DeletedDirectory(p.now)
	}

	return []Action{install}
}
