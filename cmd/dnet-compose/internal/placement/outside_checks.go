package placement

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// This file has the checks and the printed commands that are particular to a deployment from a Checkout.

// checkDataStays refuses to give a container another directory for its data than it has now. That would happen after a
// mistake in the line "project: directory", or with a path such as ~/data or ../data, which differs between checkouts.
func (p *planner) checkDataStays(h *Facts, services []string) {
	if p.HostDirectory == "" || !p.HasFiles() {
		return
	}

	for _, name := range services {
		if slices.Contains(p.LeaveData, name) {
			continue
		}

		if !p.hasContainerAnywhere(name) { // as after down
			p.checkRecordedDataStays(p.services[name])
		}
		for _, container := range p.containersOf(h, name) {
			for _, m := range container.Mounts {
				if next := findNewSource(p.services[name], m); next != "" {
					p.refuseOtherDirectory(name, h.Name, filepath.Clean(m.Source), next)
				}
			}
		}
	}
}

// checkRecordedDataStays refuses a service that no longer mounts a path with its recorded data, and instead mounts a
// path in which it has never had any.
func (p *planner) checkRecordedDataStays(s types.ServiceConfig) {
	recorded := filter(p.readCopies(p.Record), func(entry versions.Copy) bool {
		return entry.Service == s.Name && entry.Path != "" && entry.State == versions.Live
	})
	fresh := filter(s.Volumes, func(v types.ServiceVolumeConfig) bool {
		isRecorded := slices.ContainsFunc(recorded, func(entry versions.Copy) bool { return entry.Path == p.sourcePath(v) })
		return v.Type == types.VolumeTypeBind && holdsData(v) && !isRecorded
	})

	for _, entry := range recorded {
		if _, isMounted := p.mountedPaths(s)[entry.Path]; !isMounted && len(fresh) > 0 {
			p.refuseOtherDirectory(s.Name, entry.Host, entry.Path, p.sourcePath(fresh[0]))
			return
		}
	}
}

func (p *planner) refuseOtherDirectory(service, host, current, next string) {
	p.refuse("service %q has its data in %q on %s, and would get %q instead; "+
		"check its volumes and the line \"project: directory\" in %s, or to start without that data, run: %s",
		service, current, host, next, FileName, p.upCommand("--leave-data", service))
}

// findNewSource returns the path that a service is to mount in the place of a container's writable bind mount. It
// returns "" if the path stays, or if the mount holds no data.
func findNewSource(s types.ServiceConfig, m Mount) string {
	current := types.ServiceVolumeConfig{Type: m.Type, Source: filepath.Clean(m.Source), ReadOnly: !m.RW}
	if m.Type != types.VolumeTypeBind || !holdsData(current) {
		return ""
	}

	for _, v := range s.Volumes {
		hasSameTarget := v.Type == types.VolumeTypeBind && filepath.Clean(v.Target) == m.Destination
		if hasSameTarget && filepath.Clean(v.Source) != current.Source {
			return filepath.Clean(v.Source)
		}
	}

	return ""
}

// warnOfCheckoutPaths explains the mounts for which the hosts do not get what a container gets in the checkout.
func (p *filePlanner) warnOfCheckoutPaths(service string) {
	home := p.Checkout.Home

	for _, path := range sortedKeys(p.mountedPaths(p.services[service])) {
		isPersonal := home != "" && home != "/" && mounted.Below(path, home) && !mounted.Below(path, p.Directory())
		if isPersonal {
			p.warn("service %q mounts %q, which is in your home directory but outside the project, so the hosts use "+
				"that very path; move it into the project, or write the path that it has on the hosts", service, path)
		}
	}

	if slices.Contains(p.copiedMounts([]string{service}), p.Directory()) {
		p.note("service %q mounts the whole project, without .git, Compose files, env files and secrets; "+
			"if it reads one of these, mount that by its name", service)
	}
}

// CheckReaders warns if a service's user may be unable to read some of its mounted files. It is an action because the
// image, which can name that user, may have to be pulled or built first.
type CheckReaders struct {
	Replica
	// User is the service's own setting, or empty.
	User string
	// Files are closed to all but their owner or group.
	Files []PrivateFile
}

// PrivateFile is a mounted file or directory that not every user can read.
type PrivateFile struct {
	Path string
	mounted.Entry
	// Remedy is the command that lets every user of a container read it.
	Remedy string
}

// Describe implements Action.
func (CheckReaders) Describe() (string, []string) { return "", nil }

// planReaderChecks plans a CheckReaders for each service that mounts private files on a host. In the checkout, such a
// file belongs to the developer, who may be the container's user. Its copy does not.
func (p *filePlanner) planReaderChecks(h *Facts, services []string) {
	for _, service := range services {
		check := CheckReaders{Replica: Replica{Host: h.Name, Service: service}, User: p.services[service].User}

		for _, root := range p.copiedMounts([]string{service}) {
			if !p.copiesPath(h, root) {
				continue
			}

			private := mounted.PrivateFiles(p.originals, h.Files, root)
			for _, path := range sortedKeys(private) {
				file := PrivateFile{Path: path, Entry: private[path], Remedy: p.allowReadCommand(h, path)}
				check.Files = append(check.Files, file)
			}
		}

		if len(check.Files) > 0 {
			p.addActions(check)
		}
	}
}

// allowReadCommand returns the command after which a deployment lets every user of a container read a path.
func (p *filePlanner) allowReadCommand(h *Facts, path string) string {
	if path == p.Directory() { // it does not take its mode from the checkout
		return commandOn(h, withSudo(h.Files, commandLine("chmod", "a+rx", path)))
	}

	return commandLine("chmod", "-R", "a+rX", p.LocalPath(path))
}

// refuseUncopiedData refuses the command because a host lacks writable paths that the checkout has. They usually hold
// the data of the user's development, so the message first offers to start without them.
func (p *filePlanner) refuseUncopiedData(h *Facts, paths []string) {
	create := withSudo(h.Files, commandLine(append([]string{"mkdir", "-p"}, paths...)...))

	p.refuse("%s lacks %s; only read-only mounts in the project's directory are copied\n"+
		"to start with an empty directory, run: %s\nto start with this machine's files, run: %s",
		h.Name, summarizePaths(paths), commandOn(h, p.createDirectoryCommand(h)+" && "+create), p.copyCommand(h, paths))
}

// createDirectoryCommand returns the command with which a host creates the project's directory, unless it exists.
func (p *filePlanner) createDirectoryCommand(h *Facts) string {
	return withSudo(h.Files, commandLine("mkdir", "-p", "-m", "700", p.Directory()))
}

// copyFromCheckoutCommand is copyCommand for a Checkout. The copies belong to the login, or to root.
func (p *filePlanner) copyFromCheckoutCommand(to *Facts, paths []string) string {
	var inside, outside []string
	for _, path := range paths {
		if name, isInside := mounted.Rebase(path, p.Directory(), "."); isInside {
			inside = append(inside, "./"+name)
		} else {
			outside = append(outside, "."+path)
		}
	}

	pipe := func(from, directory string, names []string, prefix string) string {
		pack := commandLine(append([]string{"tar", "-C", from, "-cf", "-"}, names...)...)
		unpack := commandLine("tar", "-C", directory, "--no-same-owner", "--no-overwrite-dir", "-xpf", "-")

		return pack + " | " + commandOn(to, prefix+withSudo(to.Files, unpack))
	}

	var commands []string
	if len(inside) > 0 {
		commands = append(commands, pipe(p.Checkout.Directory, p.Directory(), inside, p.createDirectoryCommand(to)+" && "))
	}
	if len(outside) > 0 {
		commands = append(commands, pipe("/", "/", outside, ""))
	}

	return strings.Join(commands, " && ")
}

// composeOnHostCommand returns the words of a "docker compose" command that runs on a host, with the files from which
// the project was started there. It returns nil unless the command runs in a Checkout, and the project was started from
// another directory.
func (p *planner) composeOnHostCommand(h *Facts) []string {
	for _, container := range h.Containers {
		directory := container.Labels[LabelWorkingDir]
		if p.Checkout == nil || container.Service(p.project.Name) == "" || directory == p.Checkout.Directory {
			continue
		}

		listed := func(label string) []string { return strings.FieldsFunc(container.Labels[label], isComma) }

		return slices.Concat(
			[]string{"docker", "compose", "--project-name", p.project.Name, "--project-directory", directory},
			repeatFlag("--file", listed(LabelProject+".config_files")),
			repeatFlag("--env-file", listed(LabelProject+".environment_file")),
			filter(p.Selectors, func(flag string) bool { return strings.HasPrefix(flag, "--profile=") }),
		)
	}

	return nil
}

func isComma(r rune) bool { return r == ',' }

// planSavedOverride plans to save the local host's override, except in a Checkout, where a plain "docker compose" is
// the user's own development.
func (p *planner) planSavedOverride() {
	if p.Checkout == nil {
		p.addActions(WriteOverride{})
	}
}
