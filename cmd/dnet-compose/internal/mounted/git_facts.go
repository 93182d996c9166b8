package mounted

import (
	"context"
	"path/filepath"
	"slices"
)

// fileVersion is a version of a file. The path is in the project's directory, and need not exist.
type fileVersion struct {
	path, version string
}

// gitFacts is what Git knows about the files that a deployment would delete or replace.
type gitFacts struct {
	// committed is the set of file versions that occur in the checked-out commit or one of its ancestors.
	committed map[fileVersion]bool
	// untracked is the set of paths that would be missing from a fresh clone although nobody has deleted them.
	untracked map[string]bool
	// ignored is the set of the hosts' copies in a mount of the whole directory that Git ignores.
	ignored map[string]bool
}

// gitQuestion is a host's file that a deployment would delete or replace, and for which only Git can tell whether
// that is safe.
type gitQuestion struct {
	fileVersion
	// isDeleted is true if the file is missing from the project. The question is then whether Git tracks it.
	isDeleted bool
	// isForeign is true if another checkout has deployed the version, or dnet has not. The question is then whether it was committed.
	isForeign bool
}

// AskGit completes the project's report with what Compare needs to know from Git about the hosts' files.
// It runs Git only for a file that comes from another checkout or directory. If Git fails, that file is protected.
func (r *Report) AskGit(ctx context.Context, hosts ...*Report) {
	r.git = gitFacts{committed: map[fileVersion]bool{}, untracked: map[string]bool{}}
	r.git.ignored = r.findIgnored(ctx, r.listDroppedCopies(hosts))

	byWorkTree := map[string][]gitQuestion{}
	for question := range r.collectGitQuestions(hosts) {
		top := findWorkTree(question.path)
		byWorkTree[top] = append(byWorkTree[top], question)
	}

	for top, questions := range byWorkTree {
		if err := r.askGit(ctx, top, questions); err != nil {
			// Without an answer, the files count as untracked, so they are not deleted.
			for _, path := range deletedPaths(questions) {
				r.git.untracked[path] = true
			}
		}
	}
}

// listDroppedCopies returns the project's paths of the files that hosts store as copies, but that are no longer part of a mount of the
// whole directory.
func (r *Report) listDroppedCopies(hosts []*Report) (paths []string) {
	for _, host := range hosts {
		for root, hostTree := range host.Trees {
			tree := r.Trees[root]
			for name, onHost := range hostTree.Entries {
				if tree.IsWhole && onHost.isCopy() && tree.Entries[name].isMissing() {
					paths = append(paths, join(tree.Real, name))
				}
			}
		}
	}

	return paths
}

// findIgnored returns the set of those paths in the project that Git ignores, as far as Git answers.
func (r *Report) findIgnored(ctx context.Context, paths []string) map[string]bool {
	byWorkTree := map[string][]string{}
	for _, path := range paths {
		top := findWorkTree(path)
		byWorkTree[top] = append(byWorkTree[top], path)
	}

	ignored := map[string]bool{}
	for top, inWorkTree := range byWorkTree {
		if repo := openRepository(top, r.Directory); top != "" && !repo.isUnrelatedTo(ctx, r.Directory) {
			_ = repo.addIgnored(ctx, inWorkTree, ignored)
		} else {
			_ = r.readIgnoreFiles(ctx, inWorkTree, ignored)
		}
	}

	return ignored
}

// ForgetIgnoredRemovals keeps Tree.ListEdits from naming the deleted files that Git ignores.
func (r *Report) ForgetIgnoredRemovals(ctx context.Context) {
	for _, tree := range r.Trees {
		var paths []string
		for _, name := range tree.listRemoved() {
			paths = append(paths, join(tree.Real, name))
		}

		ignored := r.findIgnored(ctx, paths)
		for _, path := range paths {
			if name := relative(tree.Real, path); ignored[path] || isGitInternal(name) {
				delete(tree.Marks, name)
			}
		}
	}
}

// collectGitQuestions returns the set of copied files on the hosts that differ from the project's, and whose origin Git must check.
// Such a file either comes from another checkout, or comes from another directory of this checkout and is missing in the present one.
func (r *Report) collectGitQuestions(hosts []*Report) map[gitQuestion]bool {
	out := map[gitQuestion]bool{}
	for _, host := range hosts {
		for root, hostTree := range host.Trees {
			projectTree := r.Trees[root]
			if projectTree.TooLarge || !Copies(r, host, root) { // no file of such a mount is deleted or replaced
				continue
			}

			for name, onHost := range hostTree.Entries {
				isUnrecorded := len(hostTree.Marks[name]) == 0 && projectTree.Entries[name].exists()
				if !onHost.hasContent() || onHost.sameContent(projectTree.Entries[name]) || (!isUnrecorded && !hostTree.hasRecordedContent(name)) {
					continue
				}

				origin := r.originOf(projectTree, hostTree, name)
				question := gitQuestion{
					fileVersion: fileVersion{path: join(projectTree.Real, name), version: onHost.version()},
					isDeleted:   projectTree.Entries[name].isMissing(),
					isForeign:   origin == fromOtherCheckout || (isUnrecorded && !onHost.Unchanged),
				}
				if question.isForeign || (question.isDeleted && origin == fromOtherDirectory) {
					out[question] = true
				}
			}
		}
	}
	return out
}

func deletedPaths(questions []gitQuestion) (out []string) {
	for _, question := range questions {
		if question.isDeleted {
			out = append(out, question.path)
		}
	}
	return out
}

// askGit answers the questions about the files of one work tree: it adds the untracked paths and the committed versions
// to r.git. top is the work tree's top directory, or empty for files outside any repository.
func (r *Report) askGit(ctx context.Context, top string, questions []gitQuestion) error {
	repo := openRepository(top, r.Directory)
	if top == "" || repo.isUnrelatedTo(ctx, r.Directory) {
		return r.readIgnoreFiles(ctx, deletedPaths(questions), r.git.untracked)
	}

	if err := repo.addIgnored(ctx, deletedPaths(questions), r.git.untracked); err != nil {
		return err
	}
	blobs, err := repo.listBlobs(ctx, r.mountsIn(top))
	if err != nil {
		return err
	}

	// A file that was never committed is untracked too, even if no rule ignores it here. The rule may have been private to the old
	// directory or to its user. A shallow clone cannot tell, because the old commits are missing.
	if repo.hasFullHistory(ctx) {
		for _, path := range deletedPaths(questions) {
			if len(blobs[path]) == 0 {
				r.git.untracked[path] = true
			}
		}
	}

	var wanted []fileVersion
	for _, question := range questions {
		if question.isForeign {
			wanted = append(wanted, question.fileVersion)
		}
	}
	return repo.addCommittedVersions(ctx, wanted, blobs, r.git.committed)
}

// mountsIn returns the sources of the mounts inside the work tree at top, or just top if one mount contains all of it.
func (r *Report) mountsIn(top string) (out []string) {
	for _, tree := range r.Trees {
		if Below(top, tree.Real) {
			return []string{top}
		}
		if Below(tree.Real, top) {
			out = append(out, tree.Real)
		}
	}
	return out
}

// readIgnoreFiles adds the paths that the project's .gitignore files match to the set ignored. It is for a project
// without a repository, as "git archive" leaves it, and runs Git only if there is such a file.
func (r *Report) readIgnoreFiles(ctx context.Context, paths []string, ignored map[string]bool) error {
	hasRules := func(directory string) bool {
		return Below(directory, r.Directory) && describe(filepath.Join(directory, ".gitignore")).exists()
	}
	hasRulesAbove := func(path string) bool { return slices.ContainsFunc(ancestorsOf(path), hasRules) }
	if !slices.ContainsFunc(paths, hasRulesAbove) {
		return nil
	}
	return withEmptyRepository(ctx, r.Directory, func(repo repository) error { return repo.addIgnored(ctx, paths, ignored) })
}
