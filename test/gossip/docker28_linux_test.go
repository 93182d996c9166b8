//go:build docker28

package gossip

import "github.com/docker/docker/libnetwork/networkdb"

var dockersConfig, openDockers = networkdb.DefaultConfig, networkdb.New

func deletion(change any) (key string, value []byte, is bool) {
	e, is := change.(networkdb.DeleteEvent)
	return e.Key, e.Value, is
}
