package addhosts

import (
	"cmp"
	"crypto/sha256"
	_ "embed" // for the scripts
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

//go:embed install.sh
var installScript string //nolint:gochecknoglobals // embed needs a variable

// The formats of packages.
const (
	deb     = "deb"
	rpm     = "rpm"
	tarball = "tar"
)

// packageFile is a package of dnet. Its version and architecture are empty if the file has been renamed.
type packageFile struct{ path, format, version, architecture string }

// releaseOf strips the pre-release suffix from a version: "0.7.0~dev" becomes "0.7.0".
func releaseOf(version string) string {
	number, _, _ := strings.Cut(version, "~")
	return number
}

// goArchitecture translates the names of uname and rpm.
func goArchitecture(name string) string {
	return cmp.Or(map[string]string{"x86_64": "amd64", "aarch64": "arm64"}[name], name)
}

// parsePackage derives a package's format, version and architecture from the file name that scripts/package gives it. A
// renamed package has only a format, from its suffix. The format is empty if the file is no package.
func parsePackage(path string) packageFile {
	if strings.HasPrefix(filepath.Base(path), "dnet-client_") { // a release's tarball for laptops has no daemon
		return packageFile{path: path}
	}

	for _, kind := range []struct{ format, name, suffix string }{
		{format: deb, name: `libnetwork-dnet_(.+)_(\w+)`, suffix: `\.deb`},
		{format: rpm, name: `libnetwork-dnet-([^-]+)(?:-\d+)?\.(\w+)`, suffix: `\.rpm`},
		{format: tarball, name: `dnet-(.+)-linux-(\w+)`, suffix: `\.(?:tar|tar\.gz|tgz)`},
	} {
		// The two groups of kind.name are the version and the architecture. A renamed file matches ".*" instead.
		pattern := regexp.MustCompile(`^(?:` + kind.name + `|.*)` + kind.suffix + `$`)
		if match := pattern.FindStringSubmatch(filepath.Base(path)); match != nil {
			return packageFile{path: path, format: kind.format, version: match[1], architecture: goArchitecture(match[2])}
		}
	}
	return packageFile{path: path}
}

// findPackages returns the packages that --package names: one file, or all files in a directory that are named like a
// package of dnet.
func findPackages(path string) ([]packageFile, error) {
	if path == "" {
		return nil, nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}

	if !info.IsDir() {
		file := parsePackage(path)
		if file.format == "" || !info.Mode().IsRegular() {
			return nil, fmt.Errorf("%s: want a .deb, .rpm or .tar.gz file for servers, or a directory of them", path)
		}
		return []packageFile{file}, nil
	}

	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, err
	}

	var packages []packageFile
	for _, entry := range entries {
		if file := parsePackage(filepath.Join(path, entry.Name())); file.version != "" && !entry.IsDir() {
			packages = append(packages, file)
		}
	}
	if len(packages) == 0 {
		return nil, fmt.Errorf("%s has no package of dnet; build one with: make deb", path)
	}
	return packages, nil
}

// pickPackage chooses the package to install on a host without dnet. It prefers the host's own format to a tarball.
func pickPackage(files []packageFile, version string, f facts) (packageFile, error) {
	if f.halfInstalled { // only the package manager can finish an interrupted installation
		return pickAmongFormats(files, version, f, f.packageFormat)
	}
	return pickAmongFormats(files, version, f, f.packageFormat, tarball)
}

// pickAmongFormats returns a package in the first format that has one for a host. Any build of version's release fits,
// but an exact match wins. A renamed file is assumed to fit; install.sh checks its release.
func pickAmongFormats(files []packageFile, version string, f facts, formats ...string) (packageFile, error) {
	architecture := goArchitecture(f.machine)
	build := "make " + cmp.Or(f.packageFormat, deb) + " ARCHITECTURE=" + architecture // "make deb" builds the tarball too
	if len(files) == 0 {
		return packageFile{}, errors.New("dnet is not installed; name its package with --package, " +
			"or build that with: " + build)
	}

	for _, format := range formats {
		var fitting []packageFile
		for _, file := range files {
			renamed := file.version == ""
			matches := file.architecture == architecture && releaseOf(file.version) == releaseOf(version)
			if file.format == format && (renamed || matches) {
				fitting = append(fitting, file)
			}
		}

		if i := slices.IndexFunc(fitting, func(p packageFile) bool { return p.version == version }); i >= 0 {
			return fitting[i], nil
		}
		if len(fitting) > 1 {
			return packageFile{}, fmt.Errorf("both %s and %s would fit; name one with --package",
				fitting[0].path, fitting[1].path)
		}
		if len(fitting) == 1 {
			return fitting[0], nil
		}
	}

	formatNames := strings.TrimPrefix(strings.Join(formats, " or "), " or ") // f.packageFormat may be empty
	return packageFile{}, fmt.Errorf("--package has no %s of dnet %s for %s; build one with: %s",
		formatNames, releaseOf(version), architecture, build)
}

// fileChecksum returns the SHA-256 of a file, by which a host recognises a transfer that was cut off.
func fileChecksum(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close() //nolint:errcheck // read only

	hash := sha256.New()
	_, err = io.Copy(hash, file)
	return fmt.Sprintf("%x", hash.Sum(nil)), err
}
