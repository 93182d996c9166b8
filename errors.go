package libnetwork

import (
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/types"
)

// published converts err for callers of the legacy API. It wraps err in the matching error type of package types, such
// as types.NotFoundError for the kind NotFound. The result still matches err with errors.Is. Every public method calls
// this function on its error just before returning.
func published(err error) error {
	switch {
	case err == nil:
		return nil
	case marked(err), cnm.IsSubject(err): // return these as they are: Docker checks their type without unwrapping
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

// marked reports whether err itself, without unwrapping, implements a marker interface of package types.
func marked(err error) bool {
	switch err.(type) { //nolint:errorlint // the marker must be on the outermost error
	case types.BadRequestError, types.NotFoundError, types.ForbiddenError, types.NoServiceError,
		types.TimeoutError, types.RetryError, types.NotImplementedError, types.InternalError:
		return true
	}
	return false
}

// joinErrors combines the non-nil errors as errors.Join does, and prefixes them with op. The result has the error kind
// of the first one.
func joinErrors(op string, errs []error) error {
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if len(errs) == 0 {
		return nil
	}
	return cnm.E(op, cnm.KindOf(errs[0]), errors.Join(errs...))
}

// Error types that callers can match with a type assertion or errors.As.
type (
	// ErrNoSuchNetwork is returned when a network does not exist. Its value is the requested name or ID.
	ErrNoSuchNetwork = cnm.ErrNoSuchNetwork
	// ErrNoSuchEndpoint is returned when an endpoint does not exist. Its value is the requested name or ID.
	ErrNoSuchEndpoint = cnm.ErrNoSuchEndpoint
	// ErrInvalidNetworkDriver is returned when a network type is not a valid driver name.
	ErrInvalidNetworkDriver = cnm.ErrInvalidNetworkDriver
	// ErrNoContainer is returned when an endpoint is not attached to any sandbox.
	ErrNoContainer = cnm.ErrNoContainer
	// ErrInvalidID is returned for a malformed ID.
	ErrInvalidID = cnm.ErrInvalidID
	// ErrInvalidName is returned for a name that is blank or contains control characters.
	ErrInvalidName = cnm.ErrInvalidName
	// InvalidContainerIDError is returned for an empty or blank container ID.
	InvalidContainerIDError = cnm.InvalidContainerIDError
	// NetworkTypeError is the error for a network type that no driver provides.
	NetworkTypeError = cnm.NetworkTypeError
	// NetworkNameError is returned when a network's name is already in use.
	NetworkNameError = cnm.NetworkNameError
	// UnknownNetworkError is returned when a Network value is used after its network has been deleted.
	UnknownNetworkError = cnm.UnknownNetworkError
	// UnknownEndpointError is returned when an Endpoint value is used after its endpoint has been deleted.
	UnknownEndpointError = cnm.UnknownEndpointError
	// ActiveEndpointsError is the error for deleting a network that has endpoints.
	ActiveEndpointsError = cnm.ActiveEndpointsError
	// ErrDataStoreNotInitialized is returned for a multi-host network when this host has neither a shared store nor a
	// cluster.
	ErrDataStoreNotInitialized = cnm.ErrDataStoreNotInitialized
	// ManagerRedirectError is returned for a network that must be created on a swarm manager. Its value is the
	// network's name.
	ManagerRedirectError = cnm.ManagerRedirectError
	// ActiveContainerError is the error for deleting an endpoint that is in a sandbox.
	ActiveContainerError = cnm.ActiveContainerError
)

// ErrInvalidJoin is returned when the sandbox passed to an endpoint is nil, or was not created by the same controller.
type ErrInvalidJoin struct{}

// Error implements error.
func (ij ErrInvalidJoin) Error() string { return "join: no sandbox given, or not one of ours" }

// BadRequest is the marker method that makes the error a types.BadRequestError.
func (ij ErrInvalidJoin) BadRequest() {}

// Is makes errors.Is(err, cnm.Invalid) true.
func (ij ErrInvalidJoin) Is(target error) bool { return target == error(cnm.Invalid) } //nolint:errorlint // a target is given as it is

// ErrInvalidConfigFile is the error for a configuration file that cannot be read.
type ErrInvalidConfigFile string

// Error implements error.
func (cf ErrInvalidConfigFile) Error() string {
	return fmt.Sprintf("configuration file %q: cannot be read", string(cf))
}

// operationError prefixes err with the operation, and wraps it in the matching error type of package types. An error
// that already has such a type is returned unchanged, because callers match it without unwrapping.
func operationError(op string, err error) error {
	if err == nil || marked(err) {
		return err
	}
	return published(cnm.Wrap(op, err))
}
