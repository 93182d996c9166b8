package libnetwork

import (
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/types"
)

// published gives err the marker method of its kind, as callers of 2017 expect,
// and keeps it answering to errors.Is. It is the last thing a public method does.
func published(err error) error {
	switch {
	case err == nil:
		return nil
	case marked(err), cnm.IsSubject(err): // engines look for these types, and not for their causes
		return err
	}
	switch cnm.KindOf(err) {
	case cnm.Invalid:
		return types.BadRequestErrorf("%w", err)
	case cnm.NotFound:
		return types.NotFoundErrorf("%w", err)
	case cnm.Exists, cnm.Forbidden:
		return types.ForbiddenErrorf("%w", err)
	case cnm.Exhausted, cnm.Unavailable:
		return types.NoServiceErrorf("%w", err)
	case cnm.Timeout:
		return types.TimeoutErrorf("%w", err)
	case cnm.Conflict:
		return types.RetryErrorf("%w", err)
	case cnm.Unsupported:
		return types.NotImplementedErrorf("%w", err)
	default:
		return types.InternalErrorf("%w", err)
	}
}

// marked reports whether err itself, not a cause, bears a marker.
func marked(err error) bool {
	switch err.(type) { //nolint:errorlint // the marker must be on the outermost error
	case types.BadRequestError, types.NotFoundError, types.ForbiddenError, types.NoServiceError,
		types.TimeoutError, types.RetryError, types.NotImplementedError, types.InternalError:
		return true
	}
	return false
}

// joinErrors is errors.Join that keeps the kind of the first error.
func joinErrors(op string, errs []error) error {
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if len(errs) == 0 {
		return nil
	}
	return cnm.E(op, cnm.KindOf(errs[0]), errors.Join(errs...))
}

// Errors that callers look for by their types.
type (
	// ErrNoSuchNetwork is the error for a network that is not there; its value is the name or id that was asked for.
	ErrNoSuchNetwork = cnm.ErrNoSuchNetwork
	// ErrNoSuchEndpoint is the error for an endpoint that is not there; its value is the name or id that was asked for.
	ErrNoSuchEndpoint = cnm.ErrNoSuchEndpoint
	// ErrInvalidNetworkDriver is the error for a network type that is no name.
	ErrInvalidNetworkDriver = cnm.ErrInvalidNetworkDriver
	// ErrNoContainer is the error for an endpoint that is in no sandbox.
	ErrNoContainer = cnm.ErrNoContainer
	// ErrInvalidID is the error for an id that cannot be one.
	ErrInvalidID = cnm.ErrInvalidID
	// ErrInvalidName is the error for a name that cannot be one.
	ErrInvalidName = cnm.ErrInvalidName
	// InvalidContainerIDError is the error for a container id that cannot be one.
	InvalidContainerIDError = cnm.InvalidContainerIDError
	// NetworkTypeError is the error for a network type that no driver provides.
	NetworkTypeError = cnm.NetworkTypeError
	// NetworkNameError is the error for a network name in use.
	NetworkNameError = cnm.NetworkNameError
	// UnknownNetworkError is the error for a network handle that outlived its network.
	UnknownNetworkError = cnm.UnknownNetworkError
	// UnknownEndpointError is the error for an endpoint handle that outlived its endpoint.
	UnknownEndpointError = cnm.UnknownEndpointError
	// ActiveEndpointsError is the error for deleting a network that has endpoints.
	ActiveEndpointsError = cnm.ActiveEndpointsError
	// ErrDataStoreNotInitialized is the error for a network of several hosts, where this one has nothing in common with others.
	ErrDataStoreNotInitialized = cnm.ErrDataStoreNotInitialized
	// ManagerRedirectError is the error for a network that only the managers of a cluster can make, at one of them. Its value is
	// the network's name.
	ManagerRedirectError = cnm.ManagerRedirectError
	// ActiveContainerError is the error for deleting an endpoint that is in a sandbox.
	ActiveContainerError = cnm.ActiveContainerError
)

// ErrInvalidJoin is the error for a join without a sandbox.
type ErrInvalidJoin struct{}

// Error implements error.
func (ij ErrInvalidJoin) Error() string { return "join: no sandbox given, or not one of ours" }

// BadRequest marks the error as one of types.BadRequestError.
func (ij ErrInvalidJoin) BadRequest() {}

// Is makes errors.Is(err, cnm.Invalid) true.
func (ij ErrInvalidJoin) Is(target error) bool { return target == error(cnm.Invalid) } //nolint:errorlint // a target is given as it is

// ErrInvalidConfigFile is the error for a configuration file that cannot be read.
type ErrInvalidConfigFile string

// Error implements error.
func (cf ErrInvalidConfigFile) Error() string {
	return fmt.Sprintf("configuration file %q: cannot be read", string(cf))
}

// operationError names the operation, unless err is one of the types above, which
// callers look for as they are.
func operationError(op string, err error) error {
	if err == nil || marked(err) {
		return err
	}
	return published(cnm.Wrap(op, err))
}
