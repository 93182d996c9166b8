package mounted

import (
	"io/fs"
	"maps"
	"path/filepath"
)

const (
	// privateMode is the mode of a project's directory on the hosts, if its files come from a relocated checkout.
	privateMode fs.FileMode = 0o700
	// umaskBits may differ between checkouts of the same commit. Git does not record them.
	umaskBits fs.FileMode = 0o022
)

// Rebase replaces the directory from at the start of path with the directory to. If path is not below from, Rebase returns it
// unchanged, and false.
func Rebase(path, from, to string) (_ string, isBelow bool) {
	if !filepath.IsAbs(path) || !Below(filepath.Clean(path), from) {
		return path, false
	}

	return filepath.Join(to, relative(from, path)), true
}

// MarkAsRelocated marks the report as that of a checkout whose path and users mean nothing on the hosts. The directories above
// the checkout then have no counterparts. Instead, the project's directory on a host is closed to all but its owner.
func (r *Report) MarkAsRelocated() {
	r.isRelocated = true
	r.Ancestors = nil
	r.owner = r.Parents[r.Directory].UID

	maps.DeleteFunc(r.Parents, func(path string, _ Entry) bool { return !Below(path, r.Directory) })
	r.Parents[r.Directory] = Entry{Kind: Directory, Mode: privateMode}

	// The Finder of macOS leaves this file in each directory that it has shown.
	for _, tree := range r.Trees {
		maps.DeleteFunc(tree.Entries, func(name string, _ Entry) bool { return filepath.Base(name) == ".DS_Store" })
	}
}

// forHost returns the report with the owners and modes that the files of one mount are to have on a host. Only the
// report of a relocated checkout changes.
func (r *Report) forHost(host *Report, root string) *Report {
	if !r.isRelocated {
		return r
	}

	tree := r.Trees[root]
	onHost := host.Trees[root].Entries
	tree.Entries = host.adoptAll(tree.Entries, onHost)

	if tree.Real == r.Directory { // a mount of the whole directory must not open it
		top := tree.Entries["."]
		top.Mode = privateMode
		if onHost["."].exists() {
			top.Mode = onHost["."].Mode
		}
		tree.Entries["."] = top
	}

	adapted := *r
	adapted.Trees = map[string]Tree{root: tree}
	adapted.Parents = host.adoptAll(r.Parents, nil)

	return &adapted
}

// adoptAll calls adopt for each of a checkout's entries. existing holds the host's entries under the same keys.
func (r *Report) adoptAll(entries, existing map[string]Entry) map[string]Entry {
	adopted := make(map[string]Entry, len(entries))
	for name, entry := range entries {
		adopted[name] = r.adopt(entry, existing[name])
	}

	return adopted
}

// adopt returns a checkout's entry as it is to be on the report's host. A new file belongs to the login, and only its
// owner may write to it. A file that replaces old keeps the owner and the write permissions of old.
func (r *Report) adopt(entry, old Entry) Entry {
	if entry.Kind != Link { // a link has no permissions of its own
		entry.Mode &^= umaskBits
	}
	if old.Kind == entry.Kind {
		entry.Mode |= old.Mode & umaskBits
	}

	entry.UID = r.UID
	entry.GID = defaultID
	if len(r.Groups) > 0 {
		entry.GID = r.Groups[len(r.Groups)-1] // the primary group
	}
	if old.exists() && r.mayOwn(old) {
		entry.UID = old.UID
		entry.GID = old.GID
	}

	return entry
}

// PrivateFiles returns the files and directories of a mount that other users cannot read on a host once they are
// copied, by their paths there. It leaves out those inside such a directory. It returns none if the copies keep their owners.
func PrivateFiles(project, host *Report, root string) map[string]Entry {
	if !project.isRelocated {
		return nil
	}

	private := map[string]Entry{}
	hostTree := host.Trees[root]

	// Most mounts are readable by all users on both sides. Only a mount of the whole directory gets a stricter mode on the host than
	// in the checkout.
	isPrivate := func(e Entry) bool { return e.isFileOrDirectory() && e.audience() != allUsers }
	if original := project.Trees[root]; original.Real != project.Directory && !original.hasEntryBelow(".", isPrivate) && !hostTree.hasEntryBelow(".", isPrivate) {
		return private
	}

	tree := project.forHost(host, root).Trees[root]
	isClosed := map[string]bool{}
	for _, name := range sortedNames(tree) {
		entry := tree.Entries[name]
		if onHost := hostTree.Entries[name]; onHost.sameContent(entry) && !onHost.Unchanged { // its mode was set there
			entry = onHost
		}

		if name != "." && isClosed[parentOf(name)] {
			isClosed[name] = true
		} else if isPrivate(entry) {
			isClosed[name] = true
			private[filepath.Join(root, name)] = entry
		}
	}

	return private
}

// CompareEmpty returns the changes that create a checkout's empty directory on a host where it is missing. It keeps an owner or a mode
// that the user has set for a container.
func CompareEmpty(project, host *Report, root string) Difference {
	const writableByAll = 0o002

	open := *host
	open.Writable = nil
	open.Trees = map[string]Tree{root: {Real: host.Trees[root].Real}} // without the records of a deleted directory

	c := newComparison(project, &open, root)
	for _, name := range sortedNames(c.projectTree) {
		entry, original := c.projectTree.Entries[name], project.Trees[root].Entries[name]
		if original.UID != project.owner && original.UID != 0 {
			entry.UID, entry.GID = original.UID, original.GID
		}
		if original.Mode&writableByAll != 0 {
			entry.Mode = original.Mode
		}

		c.projectTree.Entries[name] = entry
		c.compareEntry(name)
	}
	c.addParents()

	return c.Difference
}
