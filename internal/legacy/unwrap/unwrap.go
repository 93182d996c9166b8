// Package unwrap finds the engine behind a controller of the legacy API.
package unwrap

import (
	"errors"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
)

// Engine returns the *engine.Engine inside a libnetwork.NetworkController. If the caller has wrapped the controller in
// its own type, the engine cannot be reached that way. Engine then takes it from the inspector argument, a
// libnetwork.Inspector.
func Engine(controller, inspector any) (*engine.Engine, error) {
	for _, candidate := range []any{controller, inspector} {
		if c, ok := candidate.(interface{ Inside() engine.Inside }); ok {
			return c.Inside().Engine, nil
		}
	}
	return nil, cnm.E("", cnm.Invalid, errors.New("neither Controller nor Inspector was created by libnetwork.New"))
}
