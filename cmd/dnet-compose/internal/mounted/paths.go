package mounted

import (
	"path/filepath"
	"slices"
	"strings"
)

// Most of these functions run several times for each mounted file, so they do not clean paths that are clean already.

// Below reports whether path equals directory or lies inside it. Both must be clean.
func Below(path, directory string) bool {
	rest, hasPrefix := strings.CutPrefix(path, strings.TrimSuffix(directory, "/"))

	return hasPrefix && (rest == "" || rest[0] == '/')
}

func belowAny(path string, directories []string) bool {
	return slices.ContainsFunc(directories, func(directory string) bool { return Below(path, directory) })
}

// relative returns an absolute path relative to an absolute directory.
func relative(directory, path string) string {
	if len(path) > len(directory) && directory != "/" && Below(path, directory) {
		return path[len(directory)+1:]
	}

	name, _ := filepath.Rel(directory, path) // it cannot fail for absolute paths
	return name
}

// ancestorsOf returns the directories above a clean path, innermost first. The last is "/" or ".".
func ancestorsOf(path string) (out []string) {
	for path != filepath.Dir(path) {
		path = filepath.Dir(path)
		out = append(out, path)
	}
	return out
}

// Resolve removes the symbolic links from a path, as far as it exists. A link that leads nowhere stays.
func Resolve(path string) string {
	resolved, err := filepath.EvalSymlinks(path)
	if parent := filepath.Dir(path); err != nil && parent != path {
		return filepath.Join(Resolve(parent), filepath.Base(path))
	}
	return resolved
}

func resolveAll(paths []string) (out []string) {
	for _, path := range paths {
		out = append(out, Resolve(path))
	}
	return out
}

// join returns the path of a name below a directory. Both must be clean, and the name must be "." or lie inside the directory.
func join(directory, name string) string {
	if name == "." {
		return directory
	}

	return strings.TrimSuffix(directory, "/") + "/" + name
}

// parentOf is filepath.Dir for a clean, relative name.
func parentOf(name string) string {
	if parent, _, hasParent := strings.CutLast(name, "/"); hasParent {
		return parent
	}

	return "."
}

// appendQuoted calls one of the quoting functions of package strconv, which are slow, only if the text needs an escape.
func appendQuoted(to []byte, text string, quote func([]byte, string) []byte) []byte {
	for i := range len(text) {
		if c := text[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			return quote(to, text)
		}
	}

	return append(append(append(to, '"'), text...), '"')
}
