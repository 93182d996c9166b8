package cnm

import "fmt"

// The error types in this file identify the network, endpoint or container concerned. Callers of the legacy API match
// them by type, and by the marker methods of package types.

// isKind implements the Is method of the error types below.
func isKind(target error, kind Kind) bool {
	wanted, ok := target.(Kind) //nolint:errorlint // a target is given as it is
	return ok && wanted == kind
}

// ErrNoSuchNetwork is returned when a network does not exist. Its value is the requested name or ID.
type ErrNoSuchNetwork string

// Error implements error.
func (nsn ErrNoSuchNetwork) Error() string { return fmt.Sprintf("network %q: not found", string(nsn)) }

// NotFound marks the error as a types.NotFoundError.
func (nsn ErrNoSuchNetwork) NotFound() {}

// Is makes errors.Is(err, NotFound) true.
func (nsn ErrNoSuchNetwork) Is(target error) bool { return isKind(target, NotFound) }

// ErrDataStoreNotInitialized is returned for a multi-host network when this host has neither a shared store nor a
// cluster. Its value is the network's scope.
type ErrDataStoreNotInitialized string

// Error implements error.
func (dsni ErrDataStoreNotInitialized) Error() string {
	return fmt.Sprintf("networks of %s scope need a cluster or a shared store: run \"dnet cluster init\", or configure a store, such as etcd, for the global scope", string(dsni))
}

// NotImplemented marks the error as a types.NotImplementedError.
func (dsni ErrDataStoreNotInitialized) NotImplemented() {}

// Is makes errors.Is(err, Unsupported) true.
func (dsni ErrDataStoreNotInitialized) Is(target error) bool { return isKind(target, Unsupported) }

// ManagerRedirectError is returned for a network that must be created on a swarm manager. Its value is the network's
// name.
type ManagerRedirectError string

// Error implements error.
func (mr ManagerRedirectError) Error() string {
	return fmt.Sprintf("network %q: cluster networks are created by the cluster's manager; create it there", string(mr))
}

// Maskable marks the error as a types.MaskableError.
func (mr ManagerRedirectError) Maskable() {}

// Is makes errors.Is(err, Forbidden) true.
func (mr ManagerRedirectError) Is(target error) bool { return isKind(target, Forbidden) }

// ErrNoSuchEndpoint is returned when an endpoint does not exist. Its value is the requested name or ID.
type ErrNoSuchEndpoint string

// Error implements error.
func (nse ErrNoSuchEndpoint) Error() string {
	return fmt.Sprintf("endpoint %q: not found", string(nse))
}

// NotFound marks the error as a types.NotFoundError.
func (nse ErrNoSuchEndpoint) NotFound() {}

// Is makes errors.Is(err, NotFound) true.
func (nse ErrNoSuchEndpoint) Is(target error) bool { return isKind(target, NotFound) }

// ErrInvalidNetworkDriver is returned when a network type is not a valid driver name.
type ErrInvalidNetworkDriver string

// Error implements error.
func (ind ErrInvalidNetworkDriver) Error() string {
	return fmt.Sprintf("network type %q: not a name; name a driver such as \"bridge\"", string(ind))
}

// BadRequest marks the error as a types.BadRequestError.
func (ind ErrInvalidNetworkDriver) BadRequest() {}

// Is makes errors.Is(err, Invalid) true.
func (ind ErrInvalidNetworkDriver) Is(target error) bool { return isKind(target, Invalid) }

// ErrNoContainer is the error for an endpoint that is in no sandbox.
type ErrNoContainer struct{}

// Error implements error.
func (nc ErrNoContainer) Error() string { return "endpoint: in no sandbox" }

// Maskable marks the error as a types.MaskableError.
func (nc ErrNoContainer) Maskable() {}

// Is makes errors.Is(err, NotFound) true.
func (nc ErrNoContainer) Is(target error) bool { return isKind(target, NotFound) }

// ErrInvalidID is returned for a malformed ID.
type ErrInvalidID string

// Error implements error.
func (ii ErrInvalidID) Error() string {
	return fmt.Sprintf("id %q: must not be empty or longer than 255 characters, and may hold letters, digits, '.', '_' and '-' only", string(ii))
}

// BadRequest marks the error as a types.BadRequestError.
func (ii ErrInvalidID) BadRequest() {}

// Is makes errors.Is(err, Invalid) true.
func (ii ErrInvalidID) Is(target error) bool { return isKind(target, Invalid) }

// ErrInvalidName is returned for a name that is blank or contains control characters.
type ErrInvalidName string

// Error implements error.
func (in ErrInvalidName) Error() string {
	return fmt.Sprintf("name %q: must not be empty or blank, or hold control characters", string(in))
}

// BadRequest marks the error as a types.BadRequestError.
func (in ErrInvalidName) BadRequest() {}

// Is makes errors.Is(err, Invalid) true.
func (in ErrInvalidName) Is(target error) bool { return isKind(target, Invalid) }

// InvalidContainerIDError is returned for an empty or blank container ID.
type InvalidContainerIDError string

// Error implements error.
func (id InvalidContainerIDError) Error() string {
	return fmt.Sprintf("container id %q: must not be empty or blank", string(id))
}

// BadRequest marks the error as a types.BadRequestError.
func (id InvalidContainerIDError) BadRequest() {}

// Is makes errors.Is(err, Invalid) true.
func (id InvalidContainerIDError) Is(target error) bool { return isKind(target, Invalid) }

// NetworkTypeError is the error for a network type that no driver provides.
type NetworkTypeError string

// Error implements error.
func (nt NetworkTypeError) Error() string {
	return fmt.Sprintf("network type %q: no such driver", string(nt))
}

// NotFound marks the error as a types.NotFoundError.
func (nt NetworkTypeError) NotFound() {}

// Is makes errors.Is(err, NotFound) true.
func (nt NetworkTypeError) Is(target error) bool { return isKind(target, NotFound) }

// NetworkNameError is the error for a network name in use.
type NetworkNameError string

// Error implements error.
func (nnr NetworkNameError) Error() string {
	return fmt.Sprintf("network %q: the name is in use; choose another or delete that network", string(nnr))
}

// Forbidden marks the error as a types.ForbiddenError.
func (nnr NetworkNameError) Forbidden() {}

// Is makes errors.Is true for both Exists and Forbidden.
func (nnr NetworkNameError) Is(target error) bool {
	return isKind(target, Exists) || isKind(target, Forbidden)
}

// UnknownNetworkError is the error for a network handle that outlived its network.
type UnknownNetworkError struct{ Name, ID string }

// Error implements error.
func (une *UnknownNetworkError) Error() string {
	return fmt.Sprintf("network %q (%s): does not exist any more", une.Name, une.ID)
}

// NotFound marks the error as a types.NotFoundError.
func (une *UnknownNetworkError) NotFound() {}

// Is makes errors.Is(err, NotFound) true.
func (une *UnknownNetworkError) Is(target error) bool { return isKind(target, NotFound) }

// UnknownEndpointError is the error for an endpoint handle that outlived its
// endpoint.
type UnknownEndpointError struct{ Name, ID string }

// Error implements error.
func (uee *UnknownEndpointError) Error() string {
	return fmt.Sprintf("endpoint %q (%s): does not exist any more", uee.Name, uee.ID)
}

// NotFound marks the error as a types.NotFoundError.
func (uee *UnknownEndpointError) NotFound() {}

// Is makes errors.Is(err, NotFound) true.
func (uee *UnknownEndpointError) Is(target error) bool { return isKind(target, NotFound) }

// ActiveEndpointsError is the error for deleting a network that has endpoints.
type ActiveEndpointsError struct {
	Name, ID  string
	Endpoints []string
}

// Error implements error.
func (aee *ActiveEndpointsError) Error() string {
	return fmt.Sprintf("delete network %q: has active endpoints %q; delete them first", aee.Name, aee.Endpoints)
}

// Forbidden marks the error as a types.ForbiddenError.
func (aee *ActiveEndpointsError) Forbidden() {}

// Is makes errors.Is(err, Forbidden) true.
func (aee *ActiveEndpointsError) Is(target error) bool { return isKind(target, Forbidden) }

// ActiveContainerError is the error for deleting an endpoint that is in a sandbox.
type ActiveContainerError struct{ Name, ID, ContainerID string }

// Error implements error.
func (ace *ActiveContainerError) Error() string {
	return fmt.Sprintf("delete endpoint %q: is in the sandbox of container %q; leave it first, or delete it with --force", ace.Name, ace.ContainerID)
}

// Forbidden marks the error as a types.ForbiddenError.
func (ace *ActiveContainerError) Forbidden() {}

// Is makes errors.Is(err, Forbidden) true.
func (ace *ActiveContainerError) Is(target error) bool { return isKind(target, Forbidden) }

// IsSubject reports whether err itself, without unwrapping, is one of the legacy API's error types defined in this
// file.
func IsSubject(err error) bool {
	switch err.(type) { //nolint:errorlint // the type must be that of the outermost error
	case ErrNoSuchNetwork, ErrDataStoreNotInitialized, ManagerRedirectError, ErrNoSuchEndpoint, ErrInvalidNetworkDriver, ErrNoContainer, ErrInvalidID, ErrInvalidName,
		InvalidContainerIDError, NetworkTypeError, NetworkNameError, *UnknownNetworkError, *UnknownEndpointError,
		*ActiveEndpointsError, *ActiveContainerError:
		return true
	}
	return false
}
