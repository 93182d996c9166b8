package placement

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
)

// LabelMounts is the container label that changes when one of a service's mounts has been replaced, so that Compose
// recreates the container. Its value is a checksum of the mounted files, followed by injectedMark and a checksum of the
// injected values if there are any. If a container is out of date although these are the same, as after its directory
// was replaced, a dot and that container's ID follow.
//
// The name must not begin with "dnet.", because the daemon warns of each such label that it does not know.
const LabelMounts = "dnet-compose.mounts"

// MountFacts is what a host has reported about the mounts that Placement.WatchedMounts names.
type MountFacts struct {
	mounted.Sources
	// EngineID is the random ID of the host's Docker. It is the key of the checksums, because it lasts as long as the
	// containers, every login that can deploy can read it, and a program that sees only labels cannot.
	EngineID string
	// Started has the start time of each running container that has such a mount, by ID.
	Started map[string]time.Time
	// OldInjected is the set of the IDs of containers without Container.HasInjectedChecksum whose files differ from
	// Placement.InjectedFiles.
	OldInjected map[string]bool
}

// WatchedMounts returns the sources whose replacement recreates the containers of some services. It leaves out the
// sources that a container can write to, since those change while the service runs.
func (p *Placement) WatchedMounts(services ...string) []string {
	writable := p.writablePaths()

	return filter(p.copiedMounts(services), func(root string) bool { return !belowAny(root, writable) })
}

// LearnMounts chooses the value of LabelMounts for each service on each host. Overrides depend on that. Only the labels
// of the request's services can change.
func (p *Placement) LearnMounts(s Survey, r Request) {
	planner := p.newFilePlanner(s, r)
	planner.planFiles(r.Services) // only to learn which files will change; the plan is dropped

	p.mountLabels = map[Replica]string{}
	for _, h := range s.listedHosts() {
		for _, service := range p.ServicesOn(h.Name, p.All()) {
			p.mountLabels[Replica{Host: h.Name, Service: service}] = planner.chooseMountLabel(h, service)
		}
	}
}

// chooseMountLabel returns the value of LabelMounts that makes Compose recreate a service's stale containers on a host,
// and if possible no others. The value may be "": a container without the label stays until one of its mounts changes.
func (p *filePlanner) chooseMountLabel(h *Facts, service string) string {
	sources := p.predictSources(h, service)
	ofFiles := checksumFiles(h.Mounts.EngineID, sources)

	checksum := ofFiles
	var ofInjected string
	if slices.Contains(p.selected, service) {
		ofInjected = p.checksumInjected(h.Mounts.EngineID, service)
	}
	if ofInjected != "" {
		checksum += injectedMark + ofInjected
	}

	var currentLabels []string
	staleIDs := map[string]string{} // by label
	for _, container := range p.containersAfterCleanUp(h, service) {
		label := container.Labels[LabelMounts]
		if h.Mounts.isStale(container, sources, ofFiles) || h.Mounts.hasOldInjected(container, ofInjected) {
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
func (p *filePlanner) predictSources(h *Facts, service string) map[string]mounted.Entry {
	if !slices.Contains(p.selected, service) { // with no sources, no container is stale, so the label stays
		return nil
	}

	changes := p.fileChangesOf(h, service)
	sources := map[string]mounted.Entry{}

	for _, root := range p.WatchedMounts(service) {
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
	for _, root := range sortedKeys(sources) {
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

// isStale reports whether a container was created or started with other mount sources than the wanted ones. checksum is
// that of the wanted files, or "" if there is none.
func (f MountFacts) isStale(container Container, wanted map[string]mounted.Entry, checksum string) bool {
	labelChecksum, _ := container.parseMountLabel()
	hasChecksums := labelChecksum != "" && checksum != ""
	if hasChecksums && labelChecksum != checksum {
		return true
	}

	if _, isRunning := f.Started[container.ID]; !isRunning { // it mounts the current sources when it starts
		return false
	}

	for root, want := range wanted {
		if f.holdsOldSource(container.ID, root, want, hasChecksums) {
			return true
		}
	}

	return false
}

// holdsOldSource reports whether a running container has started with another version of a source than the wanted one.
// labelMatches is true if the container was created with the wanted contents. It may have restarted since.
func (f MountFacts) holdsOldSource(containerID, root string, want mounted.Entry, labelMatches bool) bool {
	held, isReplaced := f.findHeldSource(containerID, root)

	if want.Kind != mounted.File { // a container sees changes inside a directory, but not its replacement
		return isReplaced
	}

	canCompare := held.Kind == mounted.File && !held.Unreadable && !want.Unreadable
	if canCompare && !held.ReadsLike(want) {
		return true
	}
	if labelMatches {
		return false
	}

	// No checksum shows what the container has read at its start, so any sign of a later change counts.
	isEditedSinceStart := held.Modified.After(f.Started[containerID])

	return isEditedSinceStart || (isReplaced && !canCompare)
}

// findHeldSource describes the file or directory that a running container sees at the mount of root. isReplaced is true
// if the host's path has since been replaced or deleted; a bind mount keeps the original.
func (f MountFacts) findHeldSource(containerID, root string) (held mounted.Entry, isReplaced bool) {
	for use, old := range f.Replaced {
		if use.ContainerID == containerID && use.Root == root {
			return old, true
		}
	}

	held, exists := f.Entries[root]

	return held, !exists
}
