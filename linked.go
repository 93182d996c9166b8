package libnetwork

// New accepts every store and a cluster provider without a further import. Package engine links none of these.
import (
	_ "github.com/docker/libnetwork/gossip"           // for SetClusterProvider
	_ "github.com/docker/libnetwork/stores/consul"    // provider "consul"
	_ "github.com/docker/libnetwork/stores/etcd"      // provider "etcd"
	_ "github.com/docker/libnetwork/stores/zookeeper" // provider "zk"
)
