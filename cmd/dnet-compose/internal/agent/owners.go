package agent

import (
	"context"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
)

// Owners reads and notes to which project a directory belongs.
type Owners interface {
	// ReadOwnership and ClaimDirectory call the functions with these names in package mounted.
	ReadOwnership(ctx context.Context, directory string) (mounted.Ownership, error)
	ClaimDirectory(context.Context, mounted.Claim) (owners []string, _ error)
}

// ReadOwnership implements Owners.
func (l *Local) ReadOwnership(ctx context.Context, directory string) (mounted.Ownership, error) {
	root := l.rootClientForFiles()
	if root == nil {
		return mounted.ReadOwnership(directory), nil
	}

	ownership, err := root.ReadOwnership(ctx, directory)
	ownership.Sudo = true

	return ownership, err
}

// ClaimDirectory implements Owners.
func (l *Local) ClaimDirectory(ctx context.Context, claim mounted.Claim) ([]string, error) {
	if root := l.rootClientForFiles(); root != nil {
		return root.ClaimDirectory(ctx, claim)
	}

	return mounted.ClaimDirectory(claim)
}

// ReadOwnership implements Owners.
func (c *Client) ReadOwnership(ctx context.Context, directory string) (mounted.Ownership, error) {
	return call[mounted.Ownership](ctx, c, "/owners/read", directory, nil)
}

// ClaimDirectory implements Owners.
func (c *Client) ClaimDirectory(ctx context.Context, claim mounted.Claim) ([]string, error) {
	return call[[]string](ctx, c, "/owners/claim", claim, nil)
}
