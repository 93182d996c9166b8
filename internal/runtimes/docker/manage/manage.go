// Package manage lets operators list the Docker plugin's resources, and remove the ones that Docker has forgotten. It adds
// methods to Docker's plugin protocol, on the same socket. It has almost no imports, so that a CLI need not link the
// networking code.
package manage

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// The plugin methods for operators, which are not part of Docker's protocol.
const (
	List  = "Dnet.List"
	Prune = "Dnet.Prune"
)

// Listing is the reply to List, whose request is empty.
type Listing struct {
	Networks []ListedNetwork
	// Pools are the IPAM driver's pools.
	Pools []ListedPool
}

// ListedNetwork describes a network that the plugin created for Docker. Its ID field is Docker's network ID.
type ListedNetwork struct {
	ID        string
	Name      string
	Driver    string
	Subnets   []string
	Created   time.Time
	Endpoints []ListedEndpoint
}

// ListedEndpoint describes an endpoint that the plugin created for Docker. Its ID field is Docker's endpoint ID.
type ListedEndpoint struct {
	ID                   string
	Address, AddressIPv6 string
	MacAddress           string
	// Interface is the name that the endpoint's link has on the host, before Docker moves the link into a container.
	// The field is empty if the endpoint has not joined a container.
	Interface string
	// Key is the path of the network namespace that Docker moves the link to. It is empty while the endpoint is in no
	// container.
	Key     string
	Ports   []protocol.PortBinding
	Created time.Time
}

// ListedPool is a pool of the IPAM driver.
type ListedPool struct {
	ID        string
	Pool      string
	SubPool   string    `json:",omitempty"`
	Granted   time.Time // when the pool was allocated
	Addresses []ListedAddress
}

// ListedAddress is an allocated address of a pool.
type ListedAddress struct {
	Address string
	Gateway bool
	Granted time.Time // when the address was allocated
}

// PruneRequest lists the resources that Docker still has. Prune removes everything else.
type PruneRequest struct {
	// Networks lists all of Docker's networks, including those of other drivers, which may use this IPAM driver.
	Networks []KeptNetwork
	// Age is the minimum age, in seconds, of a network, endpoint or address to be removed. Younger objects are kept,
	// because Docker may still be creating them. Zero means one minute.
	Age int
	// DryRun lists what would be removed, and removes nothing.
	DryRun bool
}

// KeptNetwork is a network that Docker still has.
type KeptNetwork struct {
	ID string
	// Subnets lists all of the network's subnets, whichever IPAM driver allocated them. Filtering by driver would be
	// unreliable, because Docker may refer to one driver by several names.
	Subnets []string
	// Endpoints are the IDs of the network's endpoints.
	Endpoints []string
	// Addresses lists all addresses of the network and its endpoints, with or without a prefix length.
	Addresses []string
}

// PruneReply lists what was removed, or would be.
type PruneReply struct {
	// Removed has one line per object.
	Removed []string
	// Problems describe what could not be removed.
	Problems []string
}

// Folder is the directory in which Docker looks for plugin sockets.
const Folder = "/run/docker/plugins"

// SocketPath returns the path at which Docker looks for the named plugin.
func SocketPath(name string) string { return filepath.Join(Folder, name+".sock") }

// maxName is the maximum length of a plugin name. It leaves room for the directory in a socket path of at most 107
// bytes (unix(7)).
const maxName = 64

// CheckName rejects plugin names that Docker would not find, or that would point outside Folder.
func CheckName(name string) error {
	plain := func(r rune) bool {
		letter := (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z')
		return letter || (r >= '0' && r <= '9') || strings.ContainsRune("_.-", r)
	}
	if name == "" || len(name) > maxName || strings.HasPrefix(name, ".") || strings.ContainsFunc(name, func(r rune) bool { return !plain(r) }) {
		return cnm.E(fmt.Sprintf("plugin name %q", name), cnm.Invalid, fmt.Errorf(
			"want 1 to %d letters, digits, '_', '-' and '.', which it does not begin with", maxName))
	}
	return nil
}
