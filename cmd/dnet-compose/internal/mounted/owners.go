package mounted

import (
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/docker/libnetwork/internal/util/durable"
)

// OwnersFile is the file in a project's directory that names the project, or the projects that have long shared the
// directory. It is there, and not in the private state, so that all logins see it and it ends with the directory. Because
// of its prefix, no release copies it.
const OwnersFile = TemporaryPrefix + "project"

// Claim says to which projects a directory belongs.
type Claim struct {
	Directory string
	Projects  []string
}

// Ownership is what a host's files say about the owners of a project's directory.
type Ownership struct {
	// Exists is false only if the directory is known to be missing.
	Exists bool
	// Claims has the OwnersFile of the directory, and of each directory above it that has one.
	Claims []Claim
	// Sudo is true if the login has become root with sudo.
	Sudo bool
}

// HasClaimTo reports whether the directory itself has an OwnersFile.
func (o Ownership) HasClaimTo(directory string) bool {
	return slices.ContainsFunc(o.Claims, func(claim Claim) bool { return claim.Directory == directory })
}

// ReadOwnership returns the claims to a directory.
func ReadOwnership(directory string) Ownership {
	resolved := Resolve(directory)
	ownership := Ownership{Exists: describe(resolved).exists()}

	if projects := readOwners(resolved); len(projects) > 0 {
		ownership.Claims = append(ownership.Claims, Claim{Directory: directory, Projects: projects})
	}
	for _, above := range ancestorsOf(resolved) {
		if projects := readOwners(above); len(projects) > 0 {
			ownership.Claims = append(ownership.Claims, Claim{Directory: above, Projects: projects})
		}
	}

	return ownership
}

// readOwners returns the names in a directory's OwnersFile, or none if it cannot be read.
func readOwners(directory string) []string {
	const maxSize = 4096

	path := filepath.Join(directory, OwnersFile)
	if describe(path).Kind != File { // a link could show any of root's files
		return nil
	}

	file, err := openRegular(path, 0)
	if err != nil {
		return nil
	}
	defer file.Close() //nolint:errcheck // read only

	text, _ := io.ReadAll(io.LimitReader(file, maxSize))

	return strings.Fields(string(text))
}

// ClaimDirectory creates a project's directory if it is missing, and gives it an OwnersFile unless it has one. It returns the
// names that the file has afterwards, which differ from the claim if another project was faster. A login that may not
// write there gets no names, and no error.
func ClaimDirectory(claim Claim) ([]string, error) {
	err := os.MkdirAll(filepath.Dir(claim.Directory), 0o755)
	if err == nil {
		err = os.MkdirAll(claim.Directory, privateMode)
	}
	if err == nil {
		err = createOwnersFile(claim)
	}

	if errors.Is(err, fs.ErrExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		err = nil
	}

	return readOwners(claim.Directory), err
}

// createOwnersFile fails with fs.ErrExist if the file exists. The file is complete as soon as it has its name.
func createOwnersFile(claim Claim) error {
	path := filepath.Join(claim.Directory, OwnersFile)
	temporary := path + "-" + rand.Text()

	if err := durable.WriteFile(temporary, []byte(strings.Join(claim.Projects, "\n")+"\n"), 0o644); err != nil {
		return err
	}
	defer os.Remove(temporary) //nolint:errcheck // no scan sees it

	err := os.Link(temporary, path)
	if err != nil && describe(path).isMissing() { // some file systems have no hard links
		return os.Rename(temporary, path)
	}

	return err
}
