// Package diagnostic serves a database over HTTP for debugging.
//
// Deprecated: Register networkdb.NetDbPaths2Func with a server of the top-level package diagnostic.
package diagnostic

import (
	"net/http"

	"github.com/docker/libnetwork/internal/swarm/networkdb/diagnostic"
	"github.com/docker/libnetwork/networkdb"
)

// JSON responses.
//
//nolint:revive // each type is documented where it is defined
type (
	Entry = diagnostic.Entry
	Event = diagnostic.Event
	Peer  = diagnostic.Peer
)

// Handler serves clients on the loopback interface only. GET /help lists the commands.
func Handler(db *networkdb.NetworkDB) http.Handler { return diagnostic.Handler(db) }
