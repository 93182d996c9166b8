package ipamapi

import (
	"errors"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/types"
)

// Errors returned by IPAM drivers. Each implements the marker interface of package types named in its comment, and
// matches an error kind of package cnm with errors.Is. Do not reassign them.
var (
	// ErrIpamInternalError reports a bug in the IPAM driver. It is a types.InternalError.
	ErrIpamInternalError = types.InternalErrorf("address management: a defect in the address manager")
	// ErrInvalidAddressSpace reports an unknown address space. It is a types.BadRequestError.
	ErrInvalidAddressSpace = types.BadRequestErrorf("address space: unknown to the address manager")
	// ErrInvalidPool reports a pool that is not in CIDR form. It is a types.BadRequestError.
	ErrInvalidPool = types.BadRequestErrorf("address pool: not a subnet in CIDR form")
	// ErrInvalidSubPool reports an address range that is malformed or outside its pool. It is a types.BadRequestError.
	ErrInvalidSubPool = types.BadRequestErrorf("address range: not in CIDR form, or not within the pool")
	// ErrInvalidRequest reports a malformed address request. It is a types.BadRequestError.
	ErrInvalidRequest = types.BadRequestErrorf("address request: malformed")
	// ErrPoolNotFound reports an unknown pool. It is a types.NotFoundError.
	ErrPoolNotFound = types.NotFoundErrorf("address pool: not found")
	// ErrOverlapPool reports a pool that overlaps another in the same address space. It is a types.ForbiddenError.
	ErrOverlapPool = types.ForbiddenErrorf("%w", exists("address pool: overlaps with one in the same address space"))
	// ErrNoAvailablePool reports that no free pool is left. It is a types.NoServiceError.
	ErrNoAvailablePool = types.NoServiceErrorf("%w", exhausted("address pools: none left; name a subnet, or configure more pools"))
	// ErrNoAvailableIPs reports that the pool has no free address. It is a types.NoServiceError.
	ErrNoAvailableIPs = types.NoServiceErrorf("%w", exhausted("addresses: none left in the pool"))
	// ErrNoIPReturned reports a response without an address. It is a types.NoServiceError.
	ErrNoIPReturned = types.NoServiceErrorf("address management: the answer holds no address")
	// ErrIPAlreadyAllocated reports an address that is in use. It is a types.ForbiddenError.
	ErrIPAlreadyAllocated = types.ForbiddenErrorf("%w", exists("address: in use"))
	// ErrIPOutOfRange reports an address outside the pool. It is a types.BadRequestError.
	ErrIPOutOfRange = types.BadRequestErrorf("address: not within the pool")
	// ErrPoolOverlap reports a pool that overlaps another network's. It is a types.ForbiddenError.
	ErrPoolOverlap = types.ForbiddenErrorf("%w", exists("address pool: overlaps with another"))
	// ErrBadPool reports an address range given without a pool. It is a types.BadRequestError.
	ErrBadPool = types.BadRequestErrorf("address pool: an address range needs a pool to be in")
)

func exists(text string) error { return cnm.E("", cnm.Exists, errors.New(text)) }

func exhausted(text string) error { return cnm.E("", cnm.Exhausted, errors.New(text)) }
