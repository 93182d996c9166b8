package fileplan

import (
	"fmt"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// This file contains the checks and the printed commands for a relocated checkout, whose paths and users mean nothing on the hosts.

// planReaderChecks plans a CheckReaders for each service that mounts private files on a host. In the checkout, such a
// file belongs to the developer, who may be the container's user. Its copy does not.
func (p *Planner) planReaderChecks(h *survey.Facts, services []string) {
	for _, service := range services {
		check := plan.CheckReaders{Replica: project.Replica{Host: h.Name, Service: service}, User: p.project.Services[service].User}

		for _, root := range p.project.CopiedMounts([]string{service}) {
			if !p.copiesPath(h, root) {
				continue
			}

			private := h.Comparisons[root].Private
			for _, path := range lists.SortedKeys(private) {
				file := plan.PrivateFile{Path: path, Entry: private[path], Remedy: p.allowReadCommand(h, path)}
				check.Files = append(check.Files, file)
			}
		}

		if len(check.Files) > 0 {
			p.Add(check)
		}
	}
}

// allowReadCommand returns the command after which a deployment lets every user of a container read a path.
func (p *Planner) allowReadCommand(h *survey.Facts, path string) string {
	if path == p.project.Directory() { // it does not take its mode from the checkout
		return survey.CommandOn(h, withSudo(loginOn(h), lists.CommandLine("chmod", "a+rx", path)))
	}

	return lists.CommandLine("chmod", "-R", "a+rX", p.project.LocalPath(path))
}

// refuseUncopiedData refuses the command because some of the checkout's paths are missing on a host, and dnet never copies them.
func (p *Planner) refuseUncopiedData(h *survey.Facts, paths []string) {
	text := fmt.Sprintf("%s lacks %s; dnet copies no path outside the project's directory or inside a service's data, "+
		"and needs Git to copy a writable mount of the whole project", h.Name, summarizePaths(paths))

	// A program that expects a file cannot start with a directory in its place.
	if directories := lists.Filter(paths, func(path string) bool { return p.LocalPaths[path] != survey.File }); len(directories) > 0 {
		text += "\nto start with an empty directory, run: " + p.createEmptyCommand(h, directories...)
	}

	p.Refuse("%s\nto start with this machine's files, run: %s", text, p.copyCommand(h, paths))
}

// createDirectoryCommand returns the command with which a host creates the project's directory, unless it exists.
func (p *Planner) createDirectoryCommand(h *survey.Facts) string {
	return withSudo(loginOn(h), lists.CommandLine("mkdir", "-p", "-m", "700", p.project.Directory()))
}

// copyRelocatedCommand is copyCommand for such a checkout. The copies belong to the login, or to root.
func (p *Planner) copyRelocatedCommand(to *survey.Facts, paths []string) string {
	var inside, outside []string
	for _, path := range paths {
		if name, isInside := mounted.Rebase(path, p.project.Directory(), "."); isInside {
			inside = append(inside, "./"+name)
		} else {
			outside = append(outside, "."+path)
		}
	}

	pipe := func(from, directory string, names []string, prefix string) string {
		// Without the variable, the tar of macOS adds a file for the extended attributes of each file.
		pack := "COPYFILE_DISABLE=1 " + lists.CommandLine(append([]string{"tar", "-C", from, "-cf", "-"}, names...)...)
		unpack := lists.CommandLine("tar", "-C", directory, "--no-same-owner", "--no-overwrite-dir", "-xpf", "-")

		return pack + " | " + survey.CommandOn(to, prefix+withSudo(loginOn(to), unpack))
	}

	var commands []string
	if len(inside) > 0 {
		commands = append(commands, pipe(p.project.Checkout.Directory, p.project.Directory(), inside, p.createDirectoryCommand(to)+" && "))
	}
	if len(outside) > 0 {
		commands = append(commands, pipe("/", "/", outside, ""))
	}

	return strings.Join(commands, " && ")
}
