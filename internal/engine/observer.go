package engine

import (
	"context"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/undo"
)

// observer is the feature that signals Config.Observer.
type observer chan<- struct{}

// Reserve implements cnm.Feature. A signal needs no resources.
func (observer) Reserve(context.Context, *undo.Stack, *cnm.View, *cnm.Change) error { return nil }

// Parts implements cnm.Feature. A signal needs no kernel state.
func (observer) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow implements cnm.Feature. It never waits for the receiver.
func (o observer) Follow(context.Context, *cnm.View, *cnm.Change) {
	select {
	case o <- struct{}{}:
	default:
	}
}
