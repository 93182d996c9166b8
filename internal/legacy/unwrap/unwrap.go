// Package unwrap finds the engine behind a controller of the legacy API.
package unwrap

import (
	"errors"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
)

// Engine returns the engine behind a libnetwork.NetworkController. If the controller is the caller's own wrapper type,
// which hides the engine, Engine gets it from the libnetwork.Inspector instead.
func Engine(controller, inspector any) (*engine.Engine, error) {
	for _, candidate := range []any{controller, inspector} {
		if c, ok := candidate.(interface{ Inside() engine.Inside }); ok {
			return c.Inside().Engine, nil
		}
	}
	return nil, cnm.E("", cnm.Invalid, errors.New("neither Controller nor Inspector was created by libnetwork.New"))
}
