package fileplan

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// ChooseMountLabels returns the value of LabelMounts for each service on each host. Only the labels of the request's services
// can change.
func ChooseMountLabels(p *project.Project, s survey.Survey, r plan.Request) map[project.Replica]string {
	planner := New(p, s, r)
	planner.PlanFiles(r.Services) // only to learn which files will change; the plan is dropped

	labels := map[project.Replica]string{}
	for _, h := range s.ListedHosts() {
		for _, service := range p.ServicesOn(h.Name, p.All()) {
			labels[project.Replica{Host: h.Name, Service: service}] = planner.chooseMountLabel(h, service)
		}
	}

	return labels
}

// chooseMountLabel returns the value of LabelMounts that makes Compose recreate a service's stale containers on a host,
// and if possible no others. The value may be "": a container without the label stays until one of its mounts changes.
func (p *Planner) chooseMountLabel(h *survey.Facts, service string) string {
	sources := p.predictSources(h, service)
	ofFiles := checksumFiles(h.Mounts.EngineID, sources)

	checksum := ofFiles
	var ofInjected string
	if slices.Contains(p.Services, service) {
		ofInjected = checksumInjected(p.project, h.Mounts.EngineID, service)
	}
	if ofInjected != "" {
		checksum += survey.InjectedMark + ofInjected
	}

	var currentLabels []string
	staleIDs := map[string]string{} // by label
	for _, container := range h.ContainersAfterCleanUp(p.project, service) {
		label := container.Labels[project.LabelMounts]
		if h.Mounts.IsStale(container, sources, ofFiles) || h.Mounts.HasOldInjected(container, ofInjected) {
			staleIDs[label] = container.ID
		} else {
			currentLabels = append(currentLabels, label)
		}
	}

	// Prefer the label of an up-to-date container, and then the checksum, unless a stale container has the same.
	for _, label := range append(currentLabels, checksum) {
		if staleIDs[label] == "" {
			return label
		}
	}

	// A stale container has the right checksum, so its ID is appended to make the label differ.
	return fmt.Sprintf("%s.%.12s", checksum, staleIDs[checksum])
}

// predictSources describes a service's watched mounts as a host will have them once the command has installed its
// files.
func (p *Planner) predictSources(h *survey.Facts, service string) map[string]mounted.Entry {
	if !slices.Contains(p.Services, service) { // with no sources, no container is stale, so the label stays
		return nil
	}

	changes := p.FileChangesOf(h, service)
	sources := map[string]mounted.Entry{}

	for _, root := range p.project.WatchedMounts(service) {
		if entry, exists := h.Mounts.Entries[root]; exists {
			sources[root] = entry
		}

		// Only a write to the source itself counts, not one inside a mounted directory. Real is the source's path
		// without symbolic links.
		for _, change := range changes {
			if change.Operation == mounted.Write && change.Path == h.Files.Trees[root].Real {
				sources[root] = change.Is // the file after the change
			}
		}
	}

	return sources
}

// checksumFiles returns a keyed checksum of the sources that are files. It returns "" if there are none, or if one of
// them cannot be read.
func checksumFiles(key string, sources map[string]mounted.Entry) string {
	var contents []string
	for _, root := range lists.SortedKeys(sources) {
		if sources[root].Unreadable {
			return ""
		}
		if sources[root].Kind == mounted.File {
			contents = append(contents, sources[root].ContentID())
		}
	}

	return checksumWithKey(key, contents)
}

// checksumWithKey returns a keyed checksum of some lines, or "" if there are none. It also returns "" without a key,
// since a plain checksum would let others guess a secret.
func checksumWithKey(key string, contents []string) string {
	if len(contents) == 0 || key == "" {
		return ""
	}

	sum := hmac.New(sha256.New, []byte(key))
	sum.Write([]byte(strings.Join(contents, "\n")))

	return fmt.Sprintf("%.16x", sum.Sum(nil))
}

// checksumInjected returns the part of LabelMounts for a service's injected values, or "" if there is none.
func checksumInjected(p *project.Project, key, service string) string {
	files := p.InjectedFiles(service)

	entries := lists.Map(lists.SortedKeys(files), func(target string) string {
		return fmt.Sprintf("%q %q", target, files[target])
	})

	return checksumWithKey(key, entries)
}

// DescribeOldMounts says why a container's LabelMounts is out of date.
func DescribeOldMounts(p *project.Project, h *survey.Facts, service string, container survey.Container) string {
	if h.Mounts.HasOldInjected(container, checksumInjected(p, h.Mounts.EngineID, service)) {
		return "a secret or config has changed"
	}

	return "a mounted file or directory has changed"
}
