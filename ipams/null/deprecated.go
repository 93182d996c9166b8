package null

import "github.com/docker/libnetwork/internal/ipams/null"

// Space is the only address space.
//
// Deprecated: Use GetDefaultAddressSpaces of the driver that Init registers.
const Space = null.Space

// IPAM allocates no addresses.
//
// Deprecated: Use Init.
type IPAM = null.IPAM

// New returns an IPAM.
//
// Deprecated: Use Init.
func New() *IPAM { return null.New() }
