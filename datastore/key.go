package datastore

import (
	"strings"

	"github.com/docker/libnetwork/types"
)

const (
	// NetworkKeyPrefix is the first element of a network's key.
	NetworkKeyPrefix = "network"
	// EndpointKeyPrefix is the first element of an endpoint's key.
	EndpointKeyPrefix = "endpoint"
)

// root is the prefix of every key, as in the legacy library's stores.
const root = "docker/network/v1.0/"

// Errors returned by stores. Do not reassign them.
var (
	// ErrKeyModified means that another writer has changed the value since it was read. It is a types.RetryError, and
	// matches cnm.Conflict.
	ErrKeyModified = types.RetryErrorf("store: the key was changed meanwhile; read it again and retry")
	// ErrKeyNotFound says that there is no such key. It is a types.NotFoundError and
	// cnm.NotFound.
	ErrKeyNotFound = types.NotFoundErrorf("store: no such key")
	// ErrNotImplmented means that the store does not support the operation. It is a types.NotImplementedError and
	// cnm.Unsupported. The misspelling is kept for compatibility.
	ErrNotImplmented = types.NotImplementedErrorf("store: this kind of store cannot do that")
)

// Key joins elements into a store key, such as "docker/network/v1.0/network/ID/". Elements must not contain slashes.
func Key(key ...string) string {
	return root + strings.Join(key, "/") + "/"
}

// ParseKey splits a key built by Key into its elements; leading and trailing slashes are optional. Any other key
// returns a types.BadRequestError.
func ParseKey(key string) ([]string, error) {
	rest, ok := strings.CutPrefix(strings.Trim(key, "/"), root)
	if !ok || rest == "" {
		return nil, types.BadRequestErrorf("key %q: must start with %q and go on", key, root)
	}
	return strings.Split(rest, "/"), nil
}
