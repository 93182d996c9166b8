package mounted

import (
	"context"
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

// FindCommit tells whether a commit is the one that is checked out in a directory, or one of its ancestors. It returns an error
// if the directory is in a repository that Git cannot read.
func FindCommit(ctx context.Context, directory, commit string) (Ancestry, error) {
	if !commitID.MatchString(commit) { // it has come from another machine
		return CommitUnknown, nil
	}

	repo := openProjectRepository(directory)
	head, err := repo.readHead(ctx, directory)

	switch {
	case head == "":
		return CommitUnknown, err
	case head == commit || repo.command(ctx, "merge-base", "--is-ancestor", commit, head).Run() == nil:
		return CommitIncluded, nil
	case repo.hasFullHistory(ctx):
		return CommitMissing, nil
	default:
		return CommitBeyondHistory, nil
	}
}
