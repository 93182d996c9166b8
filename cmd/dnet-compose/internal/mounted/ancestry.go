package mounted

import (
	"context"
	"errors"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// Ancestry says whether a commit is an ancestor of a checkout's HEAD.
type Ancestry int

// The results of FindCommit.
const (
	// CommitUnknown means that there are no two commits to compare.
	CommitUnknown Ancestry = iota
	CommitIncluded
	CommitMissing
	// CommitBeyondHistory means that the commit is not an ancestor in a shallow clone, but may be older than the clone's history.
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

// ReadCommit returns the Git commit that is checked out in a directory. It returns "" if Git tracks none of its files, or
// fails.
func ReadCommit(ctx context.Context, directory string) string {
	commit, _ := openProjectRepository(directory).readHead(ctx, directory) // FindCommit reports a failure

	return commit
}

// openProjectRepository returns the repository that contains a project's directory. Its field top is empty if there is none.
func openProjectRepository(directory string) repository {
	return openRepository(findWorkTree(filepath.Join(Resolve(directory), ".git")), directory) // it looks above the path
}

// readHead returns the commit that is checked out, or "" if there is none or Git tracks no file in the directory.
func (r repository) readHead(ctx context.Context, directory string) (string, error) {
	if r.top == "" || r.isUnrelatedTo(ctx, directory) {
		return "", nil
	}

	out, err := r.command(ctx, "rev-parse", "--verify", "--quiet", "HEAD").Output()

	if exit, hasExited := errors.AsType[*exec.ExitError](err); hasExited && exit.ExitCode() == 1 { // the repository has no commit yet
		return "", nil
	}

	return strings.TrimSpace(string(out)), explainGitError(err)
}
