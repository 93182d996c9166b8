package survey

import (
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
)

// InjectedMark precedes the checksum of the injected values in LabelMounts.
const InjectedMark = "+"

// parseMountLabel returns the two checksums in a container's LabelMounts. Either may be empty.
func (c Container) parseMountLabel() (ofFiles, ofInjected string) {
	checksums, _, _ := strings.Cut(c.Labels[project.LabelMounts], ".") // a container's ID may follow
	ofFiles, ofInjected, _ = strings.Cut(checksums, InjectedMark)

	return ofFiles, ofInjected
}

// HasInjectedChecksum reports whether a container's label tells which values were injected. One that an earlier release
// or plain Compose has created does not.
func (c Container) HasInjectedChecksum() bool {
	_, checksum := c.parseMountLabel()

	return checksum != ""
}

// HasOldInjected reports whether Compose has copied secrets or configs into a container that differ from the wanted ones, of
// which checksum is the checksum. Compose never compares them again, so the container would keep a revoked secret.
func (f MountFacts) HasOldInjected(container Container, checksum string) bool {
	if _, has := container.parseMountLabel(); has != "" && checksum != "" {
		return has != checksum
	}

	return f.OldInjected[container.ID]
}

// MountFacts is what a host has reported about the mounts that Project.WatchedMounts names.
type MountFacts struct {
	mounted.Sources
	// EngineID is the random ID of the host's Docker. It is the key of the checksums, because it lasts as long as the
	// containers, every login that can deploy can read it, and a program that sees only labels cannot.
	EngineID string
	// Started has the start time of each running container that has such a mount, by ID.
	Started map[string]time.Time
	// OldInjected is the set of the IDs of containers without Container.HasInjectedChecksum whose files differ from
	// Project.InjectedFiles.
	OldInjected map[string]bool
}

// IsStale reports whether a container was created or started with other mount sources than the wanted ones. checksum is
// that of the wanted files, or "" if there is none. The label may also have the checksum former.
func (f MountFacts) IsStale(container Container, wanted map[string]mounted.Entry, checksum, former string) bool {
	labelChecksum, _ := container.parseMountLabel()
	hasChecksums := labelChecksum != "" && checksum != ""
	if hasChecksums && labelChecksum != checksum && labelChecksum != former {
		return true
	}

	if _, isRunning := f.Started[container.ID]; !isRunning { // it mounts the current sources when it starts
		return false
	}

	for root, want := range wanted {
		if f.HoldsOldSource(container.ID, root, want, hasChecksums) {
			return true
		}
	}

	return false
}

// HoldsOldSource reports whether a running container has started with another version of a source than the wanted one.
// labelMatches is true if the container was created with the wanted contents. It may have restarted since.
func (f MountFacts) HoldsOldSource(containerID, root string, want mounted.Entry, labelMatches bool) bool {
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
