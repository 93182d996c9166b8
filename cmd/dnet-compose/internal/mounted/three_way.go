package mounted

import (
	"maps"
	"path/filepath"
	"slices"
)

// This file decides what happens to a file that has changed on a host. It compares three versions: the host's, the project's, and the
// one that dnet has last written there or found equal.

// recordedVersion returns the version of a file that dnet has last written or found equal, or "".
func (t Tree) recordedVersion(name string) string {
	if marks := t.Marks[name]; len(marks) > 0 {
		return marks[len(marks)-1].Version
	}

	return ""
}

// hasRecordedContent reports whether a file's contents are still those that dnet recorded. Its owner or mode may have changed.
func (t Tree) hasRecordedContent(name string) bool {
	entry := t.Entries[name]

	return entry.Unchanged || (entry.exists() && !entry.Unreadable && entry.version() == t.recordedVersion(name))
}

// listRemoved returns the names of the recorded files that no longer exist.
func (t Tree) listRemoved() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(t.Marks)), func(name string) bool { return !t.isRemoved(name) })
}

func (t Tree) isRemoved(name string) bool {
	return t.Entries[name].isMissing() && len(t.Marks[name]) > 0 && !t.isHidden(name)
}

// isHidden reports whether a name lies below a directory that the login may not list.
func (t Tree) isHidden(name string) bool {
	for name != filepath.Dir(name) {
		name = filepath.Dir(name)
		if entry := t.Entries[name]; entry.Kind == Directory && entry.Unreadable {
			return true
		}
	}

	return false
}

// ListUnknown returns the names of the project's entries that a host has neither described nor recorded. Entries below an unknown
// directory are included.
func ListUnknown(project, host Tree) (names []string) {
	for _, name := range sortedNames(project)[1:] {
		if host.Entries[name].isMissing() && !host.isRemoved(name) {
			names = append(names, name)
		}
	}

	return names
}

// isEditedOnHost reports whether someone other than dnet has created or changed the host's file. Many images chown all files of a
// writable mount to their user, so only the contents count there.
func (c *comparison) isEditedOnHost(name string) bool {
	onHost := c.hostTree.Entries[name]
	if c.projectTree.IsShared {
		return onHost.exists() && !c.hostTree.hasRecordedContent(name)
	}

	return onHost.exists() && !onHost.Unchanged
}

// isDeletedOnHost reports whether a container may have deleted a file on purpose, such as an installer. A mount that has lost all of
// its contents gets them again.
func (c *comparison) isDeletedOnHost(name string) bool {
	return c.projectTree.IsShared && c.hostHasContent && c.hostTree.isRemoved(name)
}

// isChangedInProject reports whether the project's file, or any file below it, is not the version that the host has recorded.
func (c *comparison) isChangedInProject(top string) bool {
	differs := func(name string) bool {
		return c.projectTree.Entries[name].version() != c.hostTree.recordedVersion(name)
	}
	if c.projectTree.Entries[top].Kind != Directory {
		return differs(top)
	}

	for name := range c.projectTree.Entries {
		if (top == "." || Below(name, top)) && differs(name) {
			return true
		}
	}

	return false
}

// isOutdatedUnseen reports whether the project's version is newer, for a file or directory that the host's login may not read.
func (c *comparison) isOutdatedUnseen(name string) bool {
	inProject := c.projectTree.Entries[name]
	if inProject.exists() && len(c.hostTree.Marks[name]) > 0 {
		return c.isChangedInProject(name)
	}

	return inProject.isLaterThan(c.hostTree.Entries[name])
}

// compareEdited decides for a file that the host has created, changed or deleted, and that differs from the project's.
func (c *comparison) compareEdited(name string, change Change) {
	inProject, onHost := change.Is, change.Was
	isFromHistory := len(c.hostTree.Marks[name]) == 0 && c.project.git.committed[fileVersion{path: change.From, version: onHost.version()}]

	switch {
	case inProject.isMissing(), !c.isChangedInProject(name): // only the host has changed it
		if !c.projectTree.IsShared {
			c.Kept = append(c.Kept, change.Path)
		}
		c.skipped[name] = true
	case inProject.Kind == Directory && onHost.isMissing(): // its files are decided one by one
		c.addChange(name, change)
	case isFromHistory: // as in a clone from which plain Compose has run the project
		c.addChange(name, change)
	case onHost.Kind == Directory || onHost.Kind == Special:
		c.Obstacles = append(c.Obstacles, change.Path)
		c.skipped[name] = true
	default:
		c.Conflicts = append(c.Conflicts, change.Path)
		change.SetsAside = true
		c.addChange(name, change)
	}
}

// forgetData makes the host drop the records of the files that are no longer in the project, and that a container has changed or
// deleted. They are data from now on.
func (c *comparison) forgetData() {
	for _, name := range slices.Sorted(maps.Keys(c.hostTree.Marks)) {
		isChanged := c.hostTree.isRemoved(name) || c.isEditedOnHost(name)
		if isChanged && len(c.hostTree.Marks[name]) > 0 && c.projectTree.Entries[name].isMissing() {
			c.Forgotten = append(c.Forgotten, join(c.hostTree.Real, name))
		}
	}
}

// CompareMoved is Compare for a mount that is about to move to a host as data. The changes apply after the move. They also record the
// project's files, because the new host's list does not include them yet. from is project if the mount comes from the checkout.
func CompareMoved(project, from, to *Report, root string) Difference {
	arriving := from.Trees[root]
	arriving.Real = to.Trees[root].Real

	host := *to
	host.Trees = map[string]Tree{root: arriving}

	d := Compare(project, &host, root)
	d.Changes = slices.DeleteFunc(d.Changes, func(c Change) bool { return c.Operation == Record })
	d.Parents, d.Above = compareParents(project, to, root)

	written := map[string]bool{}
	for _, change := range d.Changes {
		written[change.Path] = true
	}
	d.Exposures = findArrivingExposures(project, &host, root, d, written)

	project = project.forHost(&host, root)
	tree := project.Trees[root]
	for _, name := range sortedNames(tree) {
		entry := tree.Entries[name]
		change := Change{Operation: Record, Path: filepath.Join(arriving.Real, name), Was: entry, Is: entry, Mark: project.markOf(tree, name)}
		if arriving.Entries[name].sameContent(entry) {
			change.Was = arriving.Entries[name]
		}
		if !written[change.Path] && !entry.Unreadable {
			d.Changes = append(d.Changes, change)
		}
	}

	return d
}

// findArrivingExposures returns the exposures of a moved mount, once d has created its parents. All its files are new to the host.
func findArrivingExposures(project, host *Report, root string, d Difference, written map[string]bool) []Exposure {
	c := newComparison(project, host, root)
	c.Changes, c.Parents, c.Above = d.Changes, d.Parents, d.Above

	c.addExposures(slices.DeleteFunc(sortedNames(c.projectTree), func(name string) bool {
		return c.hostTree.Entries[name].isMissing() && !written[join(c.hostTree.Real, name)]
	}))
	for i := range c.Exposures {
		c.Exposures[i].IsNew = true
	}

	return c.Exposures
}

// compareParents returns the changes that create the missing directories above a host's mount.
func compareParents(project, host *Report, root string) (parents, above []Change) {
	c := newComparison(project, host, root)
	c.addParents()

	return c.Parents, c.Above
}

// CompareWithPin returns the changes that restore a host's writable mount to an earlier version, whose files are in a pin (a saved
// copy). A file that a container has changed stays, and is listed in Conflicts.
func CompareWithPin(pin Tree, host *Report, root string) Difference {
	hostTree := host.Trees[root]

	pin.IsShared = true
	pin.Entries = maps.Clone(pin.Entries)
	for name, entry := range pin.Entries {
		onHost := hostTree.Entries[name]

		// A pin omits the files that a container had changed. It may also not preserve the owners, or the modes of directories.
		if entry.Kind == Link && entry.Sum == omittedTarget {
			entry = onHost
		} else if entry.Kind == onHost.Kind {
			entry.UID, entry.GID = onHost.UID, onHost.GID
		}

		if pin.Entries[name] = entry; entry.isMissing() {
			delete(pin.Entries, name)
		}
	}

	project := &Report{Directory: pin.Real, Trees: map[string]Tree{root: pin}}
	d := Compare(project, host, root)

	d.Changes = slices.DeleteFunc(d.Changes, func(c Change) bool {
		return c.Operation == Record || c.SetsAside || (c.Was.Kind == Directory && c.Is.Kind == Directory)
	})
	for i, change := range d.Changes {
		d.Changes[i].Mark = hostTree.findMark(relative(hostTree.Real, change.Path), change.Is.version())
	}

	return Difference{Changes: d.Changes, Conflicts: slices.Concat(d.Conflicts, d.Obstacles)}
}

// findMark returns the mark for a restored version of a file. It names the checkout that deployed that version. If there is none, it
// names the one that last deployed the file, or else the mount.
func (t Tree) findMark(name, version string) Mark {
	var found Mark
	for _, mark := range slices.Concat(t.Marks["."], t.Marks[name]) {
		if found.Version != version || mark.Version == version {
			found = mark
		}
	}

	return Mark{Checkout: found.Checkout, Version: version}
}

// ListEdits returns the paths of the files in a host's own checkout that have been added, changed or deleted since dnet has last
// recorded them. Of a mount that it has never recorded, it returns those for which isNew is true.
func (t Tree) ListEdits(isNew func(Entry) bool) (paths []string) {
	names := t.listRemoved()
	isRecorded := len(t.Marks["."]) > 0

	for name, entry := range t.Entries {
		isEdited := entry.hasContent() && !entry.Unreadable && !isGitInternal(name) && !t.hasRecordedContent(name)
		if isEdited && !t.TooLarge && (isRecorded || isNew(entry)) {
			names = append(names, name)
		}
	}

	slices.Sort(names)
	for _, name := range names {
		paths = append(paths, join(t.Real, name))
	}

	return paths
}
