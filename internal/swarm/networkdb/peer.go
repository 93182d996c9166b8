package networkdb

import "github.com/docker/libnetwork/internal/cnm"

// PeerInfo holds the name and address of a cluster node.
type PeerInfo = cnm.Peer
