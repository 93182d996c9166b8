package engine

import (
	"context"
	"errors"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/bolt"
	"github.com/docker/libnetwork/internal/kernel/process"
)

// OpenForProgram is Open for a program that embeds the engine. Such a program gets its errors from Open, where the daemon
// starts anyway and lets doctor explain them.
func OpenForProgram(ctx context.Context, config Config) (*Engine, error) {
	if !process.MayManageNetworks() {
		err := errors.New("this needs root, or the capabilities CAP_NET_ADMIN and CAP_SYS_ADMIN")
		return nil, config.closeStoresAfter(cnm.E("open the engine", Forbidden, err))
	}

	e, err := Open(ctx, config)
	if errors.Is(err, bolt.ErrInUse) {
		err = cnm.E("", Exists, err)
	}
	if err != nil {
		return nil, err
	}

	e.Flows.Enable()
	return e, nil
}
