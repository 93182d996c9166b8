// Package unwrap finds the engine behind a controller of the legacy API.
package unwrap

import (
	"errors"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
)

// Engine returns the *engine.Engine inside a libnetwork.NetworkController. A caller's own wrapper around a controller
// hides that value. In that case it is taken from the inspector argument, a libnetwork.Inspector.
func Engine(controller, inspector any) (*engine.Engine, error) {
	for _, candidate := range []any{controller, inspector} {
		if c, ok := candidate.(interface{ Inside() engine.Inside }); ok {
			return c.Inside().Engine, nil
		}
	}
	return nil, cnm.E("", cnm.Invalid, errors.New("neither Controller nor Inspector was created by libnetwork.New"))
}
