package mounted

import (
	"path/filepath"
	"slices"
)

// defaultID, as a UID or GID, has chown leave the owner or group with which a file was created.
const defaultID = -1

// Denied lists what the logins may not do, by reason.
type Denied struct {
	// Read lists the project's files that the host needs, and that the deploying login may not read. Update lists the host's
	// files that are out of date, and that its login may not read.
	Read, Update []string
	// CompareHere and CompareThere list the files that stay as they are, because the login of the deploying host, or
	// that of the other host, may not read them.
	CompareHere, CompareThere []string
	// Write lists the host's directories that its login may not change.
	Write []string
	// Own lists the project's files whose owner or group the host's login may not set.
	Own []string
}

// noteMissingRights adds to c.Denied the rights that the host's login lacks for a change.
func (c *comparison) noteMissingRights(name string, change Change) {
	if change.Operation == Write {
		c.noteIfUnwritable(c.host.Directory) // the files are staged there
		if !c.host.mayOwn(change.Is) {
			c.Denied.Own = append(c.Denied.Own, change.From)
		}
	}

	changesOnlyAttributes := change.Was.Kind == Directory && change.Is.Kind == Directory
	if !changesOnlyAttributes {
		c.noteIfUnwritable(filepath.Dir(filepath.Join(c.hostTree.Real, name)))
		return
	}

	mayChmod := c.host.UID == 0 || c.host.UID == change.Was.UID
	if !mayChmod {
		c.noteUnwritable(change.Path)
	}
}

// noteIfUnwritable adds a directory of the host to c.Denied.Write if the login may not write to it. For a missing
// directory, it checks the nearest existing one above.
func (c *comparison) noteIfUnwritable(path string) {
	for c.host.entryAt(c.hostTree, path).Kind != Directory {
		if path == filepath.Dir(path) {
			return
		}
		path = filepath.Dir(path)
	}

	if !c.host.mayWriteIn(c.host.entryAt(c.hostTree, path)) {
		c.noteUnwritable(path)
	}
}

func (c *comparison) noteUnwritable(path string) {
	if !slices.Contains(c.Denied.Write, path) {
		c.Denied.Write = append(c.Denied.Write, path)
	}
}

// entryAt returns the entry of a path in a tree or above it.
func (r *Report) entryAt(tree Tree, path string) Entry {
	if Below(path, tree.Real) {
		return tree.Entries[relative(tree.Real, path)]
	}
	return r.Parents[path]
}

// mayOwn reports whether the login can give a file the owner and group of an entry.
func (r *Report) mayOwn(e Entry) bool {
	return r.UID == 0 || (e.UID == r.UID && slices.Contains(r.Groups, e.GID))
}

// withPermittedOwner returns an entry without the owner and group that the login may not set. If the group changes, the
// new one gets no more rights than others have.
func (r *Report) withPermittedOwner(e Entry) Entry {
	if r.mayOwn(e) {
		return e
	}

	e.UID = defaultID
	if !slices.Contains(r.Groups, e.GID) {
		e.GID = defaultID

		othersAsGroupBits := (e.Mode & 0o007) << 3
		groupOnlyBits := 0o070 &^ othersAsGroupBits
		e.Mode &^= groupOnlyBits
	}
	return e
}

func (r *Report) mayWriteIn(directory Entry) bool {
	switch {
	case r.UID == 0:
		return true
	case directory.UID == r.UID:
		return directory.Mode&0o200 != 0
	case slices.Contains(r.Groups, directory.GID):
		return directory.Mode&0o020 != 0
	}
	return directory.Mode&0o002 != 0
}
