package mounted

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// maxEmptyDirectories bounds the search that finds out whether a directory contains any file.
const maxEmptyDirectories = 100

// ListingQuery asks Git about some mounts of a checkout.
type ListingQuery struct {
	Directory string
	Roots     []string
	// WithOthers also asks for the files that Git neither tracks nor ignores. WithIgnored then adds the ignored ones.
	WithOthers, WithIgnored bool
}

// Listing is what Git knows of the files in one mount, including its submodules. The names are relative to the mount.
type Listing struct {
	// IsKnown is true if the mount is in a repository, and Git has answered. Failure is Git's error, if it has not.
	IsKnown bool
	Failure error
	// HasIgnoreFile is true if there is no repository, and the project's .gitignore files were used to fill Undecided and Ignored.
	HasIgnoreFile bool
	IsFile        bool

	Tracked []string
	// Undecided lists the files that Git neither tracks nor ignores. In Ignored, an ignored directory stands for its files.
	Undecided, Ignored []string
	// Absent lists the submodules that are not checked out.
	Absent []string

	// Empty lists all directories of a mount that contains no file besides placeholders. It is nil for any other mount.
	Empty []string
}

// HasTrackedFiles reports whether Git tracks more than a placeholder in the mount.
func (l Listing) HasTrackedFiles() bool {
	return slices.ContainsFunc(l.Tracked, func(name string) bool { return !isPlaceholder(name) })
}

// isPlaceholder reports whether a file only keeps its directory in Git, or was left by the Finder of macOS.
func isPlaceholder(name string) bool {
	return slices.Contains([]string{".gitignore", ".gitkeep", ".keep", ".DS_Store"}, filepath.Base(name))
}

// ReadListings returns the listing of each root that exists and, with symbolic links resolved, lies in the project's directory.
func ReadListings(ctx context.Context, q ListingQuery) map[string]Listing {
	directory := Resolve(q.Directory)

	paths := map[string]string{}
	byWorkTree := map[string][]string{}
	for _, root := range q.Roots {
		if path := Resolve(root); describe(path).isFileOrDirectory() && Below(path, directory) {
			paths[root] = path
			top := findWorkTree(filepath.Join(path, ".git")) // it looks above the path
			byWorkTree[top] = append(byWorkTree[top], path)
		}
	}

	byPath := map[string]Listing{}
	for top, inWorkTree := range byWorkTree {
		found := listWorkTree(ctx, top, directory, inWorkTree, q)
		for _, path := range inWorkTree {
			byPath[path] = found.narrowTo(path)
		}
	}

	listings := map[string]Listing{}
	for root, path := range paths {
		listing := byPath[path]
		listing.IsFile = describe(path).Kind == File
		listing.Empty = listEmptyDirectories(path)
		listings[root] = listing
	}

	return listings
}

// listWorkTree lists some paths of the work tree at top. top is empty if there is no work tree. The result's paths are absolute.
func listWorkTree(ctx context.Context, top, directory string, paths []string, q ListingQuery) (found Listing) {
	repo := openRepository(top, directory)

	switch {
	case top != "" && !repo.isUnrelatedTo(ctx, directory):
		found.Failure = repo.addFiles(ctx, &found, paths, q)
		found.IsKnown = found.Failure == nil
	case q.WithOthers && hasIgnoreFile(directory, slices.Contains(paths, directory)):
		found.Failure = withEmptyRepository(ctx, directory, func(empty repository) error {
			return empty.addFiles(ctx, &found, paths, q)
		})
		found.HasIgnoreFile = true
	}

	if found.Failure != nil {
		return Listing{Failure: found.Failure}
	}

	return found
}

// hasIgnoreFile reports whether a project has a .gitignore. It searches the subdirectories only if the whole project is mounted,
// because any other mount is listed only for its tracked files.
func hasIgnoreFile(directory string, isMounted bool) bool {
	const name = ".gitignore"

	found := describe(filepath.Join(directory, name)).exists()
	if found || !isMounted {
		return found
	}

	_ = filepath.WalkDir(directory, func(path string, _ fs.DirEntry, _ error) error { // the scan reports unreadable directories
		if found = filepath.Base(path) == name; found {
			return fs.SkipAll
		}
		return nil
	})

	return found
}

// narrowTo returns the part of a listing with absolute paths that is at or below a path, with relative names.
func (l Listing) narrowTo(root string) Listing {
	for _, list := range []*[]string{&l.Tracked, &l.Undecided, &l.Ignored, &l.Absent} {
		var names []string
		for _, path := range *list {
			if Below(path, root) {
				names = append(names, relative(root, path))
			}
		}
		*list = names
	}

	return l
}

// addFiles adds the absolute paths of the files at or below some roots to a listing. It descends into other repositories.
func (r repository) addFiles(ctx context.Context, to *Listing, roots []string, q ListingQuery) error {
	const submoduleMode = "160000 "

	staged, err := r.listFiles(ctx, roots, "--stage")
	if err != nil {
		return err
	}

	var nested []string
	for _, line := range staged {
		attributes, name, _ := strings.Cut(line, "\t")
		if path := filepath.Join(r.top, name); strings.HasPrefix(attributes, submoduleMode) {
			nested = append(nested, path)
		} else {
			to.Tracked = append(to.Tracked, path)
		}
	}

	if q.WithOthers {
		clones, err := r.addOthers(ctx, to, roots, q.WithIgnored)
		if err != nil {
			return err
		}
		nested = append(nested, clones...)
	}

	for _, top := range nested {
		if describe(filepath.Join(top, ".git")).isMissing() {
			to.Absent = append(to.Absent, top)
		} else if err := openRepository(top, r.top).addFiles(ctx, to, []string{top}, q); err != nil {
			return err
		}
	}

	return nil
}

// addOthers adds the undecided and the ignored files to a listing. It returns the nested repositories that are not submodules.
func (r repository) addOthers(ctx context.Context, to *Listing, roots []string, withIgnored bool) (clones []string, _ error) {
	undecided, err := r.listFiles(ctx, roots, "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	for _, name := range undecided {
		if path := filepath.Join(r.top, name); strings.HasSuffix(name, "/") {
			clones = append(clones, path)
		} else if filepath.Base(name) != ".DS_Store" && !isGeneratedByDnet(path) {
			to.Undecided = append(to.Undecided, path)
		}
	}

	if !withIgnored {
		return clones, nil
	}

	// Some versions of Git fail for a root deep inside an ignored directory. These names only appear in notes.
	ignored, _ := r.listFiles(ctx, roots, "--others", "--exclude-standard", "--ignored", "--directory")
	for _, name := range ignored {
		if filepath.Base(name) != ".DS_Store" {
			to.Ignored = append(to.Ignored, filepath.Join(r.top, name))
		}
	}

	return clones, nil
}

// listFiles returns the lines that "git ls-files" prints with some flags for some paths of the work tree.
func (r repository) listFiles(ctx context.Context, roots []string, flags ...string) ([]string, error) {
	args := slices.Concat([]string{"--literal-pathspecs", "ls-files", "-z"}, flags, []string{"--"})
	for _, root := range roots {
		args = append(args, relative(r.top, root))
	}

	out, err := r.command(ctx, args...).Output()

	return strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 }), explainGitError(err)
}

// listEmptyDirectories returns the value for Listing.Empty.
func listEmptyDirectories(root string) []string {
	if describe(root).Kind != Directory {
		return nil
	}

	names := []string{"."}
	for i := 0; i < len(names); i++ { // the list grows while it is read
		isEmpty := true
		err := visitDirectory(filepath.Join(root, names[i]), func(entry os.DirEntry) bool {
			if entry.IsDir() {
				names = append(names, filepath.Join(names[i], entry.Name()))
			}
			isEmpty = (entry.IsDir() || isPlaceholder(entry.Name())) && len(names) <= maxEmptyDirectories
			return isEmpty
		})
		if err != nil || !isEmpty {
			return nil
		}
	}

	return names
}

// visitDirectory calls visit for the entries of a directory, in any order, until it returns false. Unlike os.ReadDir, it
// does not read the rest.
func visitDirectory(path string, visit func(os.DirEntry) bool) error {
	const batchSize = 64

	directory, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer directory.Close() //nolint:errcheck // read only

	for {
		entries, err := directory.ReadDir(batchSize)
		for _, entry := range entries {
			if !visit(entry) {
				return nil
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}
