package libnetwork

// These blank imports register gossip and all remote stores, so that callers of New need no imports of their own to use
// them. Package engine, in contrast, links none of them.
import (
	_ "github.com/docker/libnetwork/gossip"           // for SetClusterProvider
	_ "github.com/docker/libnetwork/stores/consul"    // provider "consul"
	_ "github.com/docker/libnetwork/stores/etcd"      // provider "etcd"
	_ "github.com/docker/libnetwork/stores/zookeeper" // provider "zk"
)
