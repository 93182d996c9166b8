package mounted

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
)

// ListConfiguration returns the files of some mounts in a project's directory that may be configuration, by mount and by their
// paths relative to it. These are the files that Git tracks, except for placeholders such as .gitkeep. Without Git, only a
// mount of a single file counts, because a directory usually holds the data of the user's development.
func ListConfiguration(ctx context.Context, directory string, roots []string) map[string][]string {
	roots = slices.DeleteFunc(slices.Clone(roots), func(root string) bool { return describe(root).isMissing() })
	if len(roots) == 0 {
		return nil
	}

	candidates, isKnown := listTracked(ctx, directory, roots)
	if !isKnown {
		candidates = slices.DeleteFunc(slices.Clone(roots), func(root string) bool { return describe(root).Kind != File })
	}

	found := map[string][]string{}
	for _, path := range candidates {
		if slices.Contains([]string{".gitignore", ".gitkeep", ".keep"}, filepath.Base(path)) {
			continue
		}

		for _, root := range roots {
			if Below(path, root) {
				found[root] = append(found[root], relative(root, path))
			}
		}
	}

	return found
}

// listTracked returns the files that Git tracks below some paths of a project's directory, and whether Git could tell.
func listTracked(ctx context.Context, directory string, roots []string) (paths []string, isKnown bool) {
	repo := openProjectRepository(directory)
	if repo.top == "" || repo.isUnrelatedTo(ctx, directory) {
		return nil, false
	}

	args := []string{"--literal-pathspecs", "ls-files", "-z", "--"}
	for _, root := range roots {
		args = append(args, relative(repo.top, root))
	}

	out, err := repo.command(ctx, args...).Output()
	for _, name := range strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 }) {
		paths = append(paths, filepath.Join(repo.top, name))
	}

	return paths, err == nil
}
