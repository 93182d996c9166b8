package mounted

import (
	"context"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
)

// Tracking is what Git knows of the files in some mounts.
type Tracking struct {
	// Files has the files that may be configuration, by mount and relative to it. These are the files that Git tracks, except
	// for placeholders such as .gitkeep. Without Git, only a mount of a single file counts, because a directory usually holds
	// the data of the user's development.
	Files map[string][]string
	// IsKnown is true if Git has answered. Untracked then lists the other files and directories in the mounts.
	IsKnown   bool
	Untracked []string
}

// ReadTracking asks Git about some mounts in a project's directory.
func ReadTracking(ctx context.Context, directory string, roots []string) Tracking {
	var tracking Tracking

	roots = slices.DeleteFunc(slices.Clone(roots), func(root string) bool { return describe(root).isMissing() })
	if len(roots) == 0 {
		return tracking
	}

	candidates := slices.DeleteFunc(slices.Clone(roots), func(root string) bool { return describe(root).Kind != File })
	if repo := openProjectRepository(directory); repo.top != "" && !repo.isUnrelatedTo(ctx, directory) {
		tracked, err := repo.listFiles(ctx, roots)
		if err == nil && len(tracked) > 0 {
			tracking.Untracked, err = repo.listFiles(ctx, roots, "--others", "--directory")
		}
		if tracking.IsKnown = err == nil; tracking.IsKnown {
			candidates = tracked
		}
	}

	tracking.Files = map[string][]string{}
	for _, path := range candidates {
		isPlaceholder := slices.Contains([]string{".gitignore", ".gitkeep", ".keep"}, filepath.Base(path))

		// Git knows only the name of a link, and nothing of the files behind it.
		for _, root := range roots {
			if Below(path, root) && !isPlaceholder && describe(root).Kind != Link {
				tracking.Files[root] = append(tracking.Files[root], relative(root, path))
			}
		}
	}

	return tracking
}

// listFiles returns the paths that "git ls-files" lists with some flags below some paths of the work tree.
func (r repository) listFiles(ctx context.Context, roots []string, flags ...string) (paths []string, _ error) {
	args := slices.Concat([]string{"--literal-pathspecs", "ls-files", "-z"}, flags, []string{"--"})
	for _, root := range roots {
		args = append(args, relative(r.top, root))
	}

	out, err := r.command(ctx, args...).Output()
	for _, name := range strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 }) {
		paths = append(paths, filepath.Join(r.top, name))
	}

	return paths, err
}

// HasOnlyCopies reports whether a mount is missing, or has nothing but the unchanged files of deployments.
func (t Tree) HasOnlyCopies() bool {
	return !t.TooLarge && !t.hasEntryBelow(".", func(e Entry) bool { return !e.Unchanged })
}

// sample returns a tree with at most two entries, for which HasOnlyCopies and HasCopies have the same results.
func (t Tree) sample() Tree {
	short := Tree{Real: t.Real, TooLarge: t.TooLarge, Entries: map[string]Entry{}}

	for _, matches := range []func(Entry) bool{Entry.isCopy, func(e Entry) bool { return !e.Unchanged }} {
		for name, entry := range t.Entries {
			if matches(entry) {
				short.Entries[name] = entry
				break
			}
		}
	}

	return short
}

// hasUnlistedFile reports whether anything at or below a path lacks an entry in the list, apart from the skipped paths.
func (l *checksumList) hasUnlistedFile(root string, skipped []string) (isFound bool) {
	_ = filepath.WalkDir(root, func(path string, d fs.DirEntry, _ error) error { // the scan reports what cannot be read
		switch {
		case d == nil: // the mount is missing
		case path != root && (slices.Contains(skipped, path) || isGeneratedByDnet(path)):
			if d.IsDir() {
				return filepath.SkipDir
			}
		case len(l.Files[pathKey(path)].Host) == 0 && (d.IsDir() || d.Type().IsRegular()):
			isFound = true
			return filepath.SkipAll
		}
		return nil
	})

	return isFound
}
