package core

import (
	"context"
	"errors"
	"fmt"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
)

// Alive reports whether a sandbox's namespace still exists, and has not been replaced by another at the same path.
func Alive(ctx context.Context, namespaces kernel.Namespaces, n cnm.Namespace) (bool, error) {
	if n.Identity == "" {
		return namespaces.Alive(ctx, n.Path)
	}
	is, err := namespaces.Identity(ctx, n.Path)
	if IsNoNamespace(err) {
		return false, nil
	}
	return is == n.Identity, err
}

// CheckNamespace returns NotFound if a sandbox's network namespace is gone or now belongs to another container. It
// checks only caller-provided namespaces (kind cnm.Given).
func CheckNamespace(ctx context.Context, namespaces kernel.Namespaces, sb *cnm.Sandbox) error {
	if sb.Namespace.Kind != cnm.Given {
		return nil
	}
	alive, err := Alive(ctx, namespaces, sb.Namespace)
	if err == nil && !alive {
		err = cnm.E("", cnm.NotFound, fmt.Errorf("namespace %q: no longer exists, or now belongs to another container; delete the sandbox", sb.Namespace.Path))
	}
	return err
}

// IsNoNamespace reports whether err means that a path is missing or is not a network namespace.
func IsNoNamespace(err error) bool {
	return errors.Is(err, cnm.NotFound) || errors.Is(err, cnm.Invalid)
}
