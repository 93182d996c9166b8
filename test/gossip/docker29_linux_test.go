//go:build !docker28

package gossip

import "github.com/moby/moby/v2/daemon/libnetwork/networkdb"

var dockersConfig, openDockers = networkdb.DefaultConfig, networkdb.New

func deletion(change any) (key string, value []byte, is bool) {
	e, is := change.(networkdb.WatchEvent)
	return e.Key, e.Prev, is && e.IsDelete()
}
