package mounted

import (
	"crypto/sha256"
	"encoding/hex"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/kernel/fileid"
)

// maxMarks is how many marks a host remembers for one file.
const maxMarks = 8

// CheckoutID identifies where a deployment comes from: a host and a project's name, whatever the login or directory.
type CheckoutID struct {
	// HostID is the ID of the host's daemon, or stands for a machine outside the cluster. It is empty if the daemon does
	// not answer.
	HostID   string `json:"id,omitempty"`
	HostName string `json:"host"`
	Project  string `json:"project"`
	// Directory identifies the project's directory. A fresh clone has another one, even at the same path.
	Directory string `json:"directory"`
}

// isSame reports whether two checkouts count as one: they are on the same host, and share the directory or the
// project's name.
func (c CheckoutID) isSame(other CheckoutID) bool {
	switch {
	case c.isSameDirectory(other): // one directory may be deployed under several project names
		return true
	case c.Project != other.Project:
		return false
	case c.HostID != "" && other.HostID != "": // better than the name, which a host's replacement often inherits
		return c.HostID == other.HostID
	}
	return c.HostName == other.HostName
}

func (c CheckoutID) isSameDirectory(other CheckoutID) bool {
	return c.HostName == other.HostName && c.Directory == other.Directory
}

// Checkout names the embedded field of a Mark. gob matches fields by name, and the agents and clients of 0.11.0 use this one.
type Checkout = CheckoutID

// Mark says that a checkout once contained a version of a file. The file's host stores the mark, so that it is valid for every login
// of the deploying host.
type Mark struct {
	Checkout
	Version string `json:"version"`
	// Identity is set for the directory of a mount, and changes if the directory is recreated in the checkout.
	Identity string `json:"identity,omitempty"`
	// Original is true if the file is the checkout's own, not a copy.
	Original bool `json:"original,omitempty"`
}

func shortSum(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:12])
}

// version identifies the content of a file.
func (e Entry) version() string { return shortSum(string(e.Kind) + " " + e.Sum) }

// checkoutIdentity returns a checksum that changes when a project's directory or its .git is recreated, as by a fresh
// clone. Where files have no birth time, it also changes when an entry of either directory does. That is safe: the
// directory then counts as a fresh clone, which may delete fewer of the hosts' files.
func checkoutIdentity(directory string) string {
	return shortSum(directory + " " + fileid.Of(directory) + " " + fileid.Of(filepath.Join(directory, ".git")))
}

// markOf returns a mark which says that the report's checkout contains the present version of the named file.
func (r *Report) markOf(tree Tree, name string) Mark {
	mark := Mark{Checkout: r.Checkout, Version: tree.Entries[name].version()}
	if r.isMountSource(tree, name) {
		mark.Identity = tree.Identities[name]
	}

	return mark
}

// isMountSource reports whether an entry of one of the report's trees is the source of a mount.
func (r *Report) isMountSource(tree Tree, name string) bool {
	return name == "." || slices.Contains(r.Mounts, join(tree.Real, name))
}

// withMark adds a mark, in place of the same checkout's earlier one for that version. Only the newest maxMarks stay.
func withMark(marks []Mark, added Mark) (out []Mark) {
	for _, mark := range marks {
		// isSame is also true for one directory under two project names, but each of these keeps its own mark.
		isSuperseded := mark.Version == added.Version && mark.Project == added.Project && mark.isSame(added.Checkout)
		if !isSuperseded {
			out = append(out, mark)
		}
	}
	out = append(out, added)
	return out[max(0, len(out)-maxMarks):]
}

// marksOf returns the marks for one version of a file.
func (t Tree) marksOf(name string, entry Entry) (out []Mark) {
	version := entry.version()
	for _, mark := range t.Marks[name] {
		if mark.Version == version {
			out = append(out, mark)
		}
	}
	return out
}

// origin says how a host's version of a file relates to the checkout that deploys.
type origin int

const (
	// fromUnknown is a version without a mark, as in the lists that 0.7.0 has stored.
	fromUnknown origin = iota
	fromOtherCheckout
	// fromOtherDirectory is a version that this checkout once contained, but not in its present directory.
	fromOtherDirectory
	fromThisDirectory
)

// originOf uses the marks to tell where the host's version of a file came from: the directory that deploys now, another directory of
// the same checkout, or only other checkouts. r is the deploying host's report.
func (r *Report) originOf(projectTree, hostTree Tree, name string) origin {
	onHost := hostTree.Entries[name]
	marks := hostTree.marksOf(name, onHost)
	if len(marks) == 0 {
		return fromUnknown
	}
	if isGitInternal(name) { // Git's own files differ even between equal checkouts, so they are not protected
		return fromThisDirectory
	}

	// The deploying host stores marks too, for the earlier versions of its own file.
	closest := fromOtherCheckout
	for _, mark := range append(marks, projectTree.marksOf(name, onHost)...) {
		if mark.isSameDirectory(r.Checkout) {
			return fromThisDirectory
		}
		if mark.isSame(r.Checkout) {
			closest = fromOtherDirectory
		}
	}
	return closest
}

func isGitInternal(name string) bool { return strings.Contains("/"+name+"/", "/.git/") }

// RecordOriginals returns the changes that note a mount's files on the deploying host itself. Without them, a
// deployment from another host would take these files for local edits, and leave this host's replicas behind.
func RecordOriginals(project *Report, root string) (out []Change) {
	tree := project.Trees[root]
	isCopyable := Copies(project, project, root) // the deploying host is on both sides
	if tree.TooLarge || !isCopyable {
		return nil
	}

	for _, name := range sortedNames(tree) {
		entry := tree.Entries[name]
		mark := project.markOf(tree, name)
		mark.Original = true

		// An unreadable file has no known version, and originOf does not protect Git's own files.
		isRecorded := entry.Unchanged && slices.Contains(tree.Marks[name], mark)
		if !isRecorded && !entry.Unreadable && !isGitInternal(name) {
			path := join(tree.Real, name)
			out = append(out, Change{Operation: Record, Path: path, Was: entry, Is: entry, Mark: mark})
		}
	}
	return out
}
