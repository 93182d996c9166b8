package mounted

import (
	"context"
	"path/filepath"
	"strings"
)

// ReadCommit returns the Git commit that is checked out in a directory, or "" if Git tracks none of its files.
func ReadCommit(ctx context.Context, directory string) string {
	repo := repository{top: findWorkTree(filepath.Join(directory, ".git"))} // it looks above the path
	if repo.top == "" || repo.isUnrelatedTo(ctx, directory) {
		return ""
	}

	out, _ := repo.command(ctx, "rev-parse", "--verify", "--quiet", "HEAD").Output() // Git may be missing

	return strings.TrimSpace(string(out))
}
