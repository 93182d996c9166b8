package kerneltest

import (
	"os"
	"path/filepath"
	"testing"
)

// Conda returns the directory of a program that Debian lacks and scripts/install-conda installs: "podman", "consul" or
// "compose". It skips the test if the program is not installed.
func Conda(t testing.TB, name string) string {
	t.Helper()
	folder, err := CondaDir(name)
	if err != nil {
		t.Skipf("there is no %s: scripts/install-conda installs it, with micromamba", name)
	}
	return folder
}

// CondaDir returns the directory of a program that scripts/install-conda installs, or an error if it is not installed.
// It is for use outside tests.
func CondaDir(name string) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "libnetwork-conda", name)
	_, err = os.Stat(filepath.Join(dir, "complete"))
	return dir, err
}
