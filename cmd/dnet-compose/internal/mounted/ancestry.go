package mounted

import (
	"context"
	"path/filepath"
	"regexp"
)

// Ancestry says whether a checkout has a commit.
type Ancestry int

// The results of FindCommit.
const (
	// CommitUnknown means that there are no two commits to compare.
	CommitUnknown Ancestry = iota
	CommitIncluded
	CommitMissing
	// CommitBeyondHistory means that a shallow clone lacks the commit, which may be older than its history.
	CommitBeyondHistory
)

var commitID = regexp.MustCompile(`^[0-9a-f]{40,64}$`)

// FindCommit tells whether a commit is the one that is checked out in a directory, or one of its ancestors.
func FindCommit(ctx context.Context, directory, commit string) Ancestry {
	if !commitID.MatchString(commit) { // it has come from another machine
		return CommitUnknown
	}

	head := ReadCommit(ctx, directory)
	repo := repository{top: findWorkTree(filepath.Join(directory, ".git"))} // it looks above the path

	switch {
	case head == "":
		return CommitUnknown
	case head == commit || repo.command(ctx, "merge-base", "--is-ancestor", commit, head).Run() == nil:
		return CommitIncluded
	case repo.hasFullHistory(ctx):
		return CommitMissing
	default:
		return CommitBeyondHistory
	}
}
