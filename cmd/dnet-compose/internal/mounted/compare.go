package mounted

import (
	"maps"
	"path/filepath"
	"slices"
)

// Operation is what a Change does.
type Operation string

// The operations. Record only notes in the list of checksums that a host's file is equal to the project's.
const (
	Write  Operation = "copy"
	Delete Operation = "delete"
	Record Operation = "record"
)

// Change is one operation on a host's file.
type Change struct {
	Operation Operation
	// Path is the destination on the host. From is the source in the project's directory, on the host where the command runs.
	Path, From string
	// Was describes the host's current file. Is describes the project's file, which is the desired state.
	Was, Is Entry
}

// Difference is the result of comparing a host's mount with the project's. Its lists have the paths on the host.
type Difference struct {
	Changes []Change
	// Parents creates the missing directories between the project's directory and the mount.
	Parents []Change
	// Kept lists the files that differ, and stay as they are.
	Kept []string
	// Forbidden lists the files that must be copied, although a login may not read them, write them or set their owner.
	Forbidden []string
	// TooLarge is true if the mount must be copied, and is beyond a limit.
	TooLarge bool
}

// Copies reports whether Compare may change a mount on a host: it is inside the project's directory on both hosts, and no container
// can write to it there.
func Copies(project, host *Report, root string) bool {
	ours, theirs := project.Trees[root], host.Trees[root]
	isLink := theirs.Entries["."].Kind == Link || ours.Entries["."].Kind == Link // it leads nowhere
	inside := Below(ours.Real, project.Directory) && Below(theirs.Real, host.Directory)
	return inside && len(ours.Entries) > 0 && ours.Entries["."].Kind != Special && !isLink && !belowAny(theirs.Real, host.Writable)
}

// Differing returns the files of a mount whose content is not the project's. It returns none if that is unknown.
func Differing(project, host *Report, root string) (out []string) {
	ours, theirs := project.Trees[root], host.Trees[root]
	if ours.TooLarge || theirs.TooLarge || len(ours.Entries) == 0 || len(theirs.Entries) == 0 {
		return nil
	}
	for _, name := range names(ours, theirs) {
		is, was := ours.Entries[name], theirs.Entries[name]
		isFile := is.Kind == File || is.Kind == Link || was.Kind == File || was.Kind == Link
		if isFile && !is.sameContent(was) && !is.Unreadable && !was.Unreadable {
			out = append(out, filepath.Join(theirs.Real, name))
		}
	}
	return out
}

// Same reports whether a mount is known to have the same content on both hosts.
func Same(project, host *Report, root string) bool {
	ours, theirs := project.Trees[root], host.Trees[root]
	return len(ours.Entries) > 0 && !ours.TooLarge && !theirs.TooLarge && maps.EqualFunc(ours.Entries, theirs.Entries, Entry.sameContent)
}

// names returns the paths of both trees. A directory comes before its files.
func names(one, other Tree) []string {
	all := slices.AppendSeq(slices.Collect(maps.Keys(one.Entries)), maps.Keys(other.Entries))
	all = slices.DeleteFunc(all, func(name string) bool { return name == "." })
	slices.Sort(all)
	return append([]string{"."}, slices.Compact(all)...)
}

// comparison compares one mount.
type comparison struct {
	project, host *Report
	ours, theirs  Tree
	Difference
	// closed is the set of subtrees that are left unchanged. pinned is the set of the host's directories that contain a kept file.
	closed, pinned map[string]bool
}

// Compare returns the changes that make a host's mount equal to the project's. Copies must be true for the mount.
func Compare(project, host *Report, root string) Difference {
	c := comparison{project: project, host: host, ours: project.Trees[root], theirs: host.Trees[root], closed: map[string]bool{}, pinned: map[string]bool{}}
	if c.ours.TooLarge || c.theirs.TooLarge {
		for name, is := range c.ours.Entries {
			c.TooLarge = c.TooLarge || is.Kind != c.theirs.Entries[name].Kind || is.Size != c.theirs.Entries[name].Size
		}
		return c.Difference
	}
	for name, was := range c.theirs.Entries {
		if !was.Unchanged || c.isWritable(name) {
			for name != filepath.Dir(name) {
				name = filepath.Dir(name)
				c.pinned[name] = true
			}
		}
	}
	for _, name := range names(c.ours, c.theirs) {
		if name != "." && c.closed[filepath.Dir(name)] {
			c.closed[name] = true
			continue
		}
		c.compare(name)
	}
	if len(c.theirs.Entries) == 0 {
		c.addParents()
	}
	return c.Difference
}

func (c *comparison) isWritable(name string) bool {
	return belowAny(filepath.Join(c.theirs.Real, name), c.host.Writable)
}

func (c *comparison) compare(name string) {
	is, was := c.ours.Entries[name], c.theirs.Entries[name]
	change := Change{Operation: Write, Path: filepath.Join(c.theirs.Real, name), From: filepath.Join(c.ours.Real, name), Was: was, Is: is}
	replacesDirectory := was.Kind == Directory && is.Kind != Directory
	switch {
	case is.sameContent(was) && c.isWritable(name):
	case is.sameContent(was):
		c.compareAttributes(name, change)
	case is.Unreadable && was.Kind == "":
		c.Forbidden, c.closed[name] = append(c.Forbidden, change.Path), true
	case is.Unreadable, c.isWritable(name), was.Kind != "" && !was.Unchanged:
		c.Kept, c.closed[name] = append(c.Kept, change.Path), true
	case replacesDirectory && c.pinned[name]:
		if is.Kind != "" { // otherwise the files that stay are named
			c.Kept, c.closed[name] = append(c.Kept, change.Path), true
		}
	case is.Kind == "":
		change.Operation = Delete
		c.add(name, change)
	default:
		c.add(name, change)
	}
}

// compareAttributes handles a file whose content is the project's. A mode or an owner that the host has chosen stays until the
// project's file changes.
func (c *comparison) compareAttributes(name string, change Change) {
	is, was := change.Is, change.Was
	recorded := was.Unchanged && was.Source == is.fingerprint()
	if was.Unchanged && !recorded && is.fingerprint() != was.fingerprint() {
		c.add(name, change)
		return
	}
	if !recorded {
		change.Operation = Record
		c.Changes = append(c.Changes, change)
	}
	if is.Kind == File && is.Mode != was.Mode {
		c.Kept = append(c.Kept, change.Path)
	}
}

func (c *comparison) add(name string, change Change) {
	parent := c.theirs.Entries[filepath.Dir(name)]
	if name == "." {
		parent = c.host.nearestParent(change.Path)
	}
	allowed := parent.Kind != Directory || c.host.mayWriteIn(parent)
	if change.Was.Kind == Directory && change.Is.Kind == Directory {
		allowed = c.host.mayOwn(change.Was)
	}
	if !allowed || (change.Operation == Write && !c.host.mayOwn(change.Is)) {
		c.Forbidden = append(c.Forbidden, change.Path)
	}
	c.Changes = append(c.Changes, change)
}

// addParents gives missing directories the mode of the project's, since that may be all that protects a secret in them.
func (c *comparison) addParents() {
	for path := filepath.Dir(c.theirs.Real); Below(path, c.host.Directory) && c.host.Parents[path].Kind == "" && path != filepath.Dir(path); path = filepath.Dir(path) {
		name, _ := filepath.Rel(c.host.Directory, path) // the path is below the directory
		is, known := c.project.Parents[filepath.Join(c.project.Directory, name)]
		if !known {
			is = Entry{Kind: Directory, Mode: 0o755}
		}
		if !known || !c.host.mayOwn(is) {
			is.UID, is.GID = -1, -1
		}
		c.Parents = append(c.Parents, Change{Operation: Write, Path: path, Is: is})
	}
	slices.Reverse(c.Parents)
}

func (r *Report) nearestParent(path string) Entry {
	for path != filepath.Dir(path) {
		if path = filepath.Dir(path); r.Parents[path].Kind != "" {
			break
		}
	}
	return r.Parents[path]
}

// mayOwn reports whether the login can give a file the owner and group of an entry.
func (r *Report) mayOwn(e Entry) bool {
	return r.UID == 0 || (e.UID == r.UID && slices.Contains(r.Groups, e.GID))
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
