package networkdb

import "github.com/docker/libnetwork/internal/cnm"

// PeerInfo describes another node that has a network.
type PeerInfo = cnm.Peer
