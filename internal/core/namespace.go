package core

import (
	"context"
	"errors"
	"fmt"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
)

// Alive reports whether a sandbox's namespace is there, and not another's at its path.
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

// CheckNamespace refuses to work in a given namespace that has gone, or become another's.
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

// IsNoNamespace reports whether an error says that a path is none of a network namespace.
func IsNoNamespace(err error) bool {
	return errors.Is(err, cnm.NotFound) || errors.Is(err, cnm.Invalid)
}
