package driverapi

import (
	"fmt"

	"github.com/docker/libnetwork/internal/cnm"
)

// ErrNoNetwork is the error for a network that the driver does not know; its value
// is the network's id.
type ErrNoNetwork string

// Error implements error.
func (enn ErrNoNetwork) Error() string {
	return fmt.Sprintf("network %q: the driver knows no such network", string(enn))
}

// NotFound marks the error as a types.NotFoundError.
func (enn ErrNoNetwork) NotFound() {}

// Unwrap makes errors.Is(err, cnm.NotFound) true.
func (enn ErrNoNetwork) Unwrap() error { return cnm.NotFound }

// ErrEndpointExists is returned when an endpoint ID is already in use. Its value is the ID.
type ErrEndpointExists string

// Error implements error.
func (ee ErrEndpointExists) Error() string {
	return fmt.Sprintf("endpoint %q: the driver has one of this id already", string(ee))
}

// Forbidden marks the error as a types.ForbiddenError.
func (ee ErrEndpointExists) Forbidden() {}

// Unwrap makes the error match both cnm.Exists and cnm.Forbidden with errors.Is.
func (ee ErrEndpointExists) Unwrap() []error { return []error{cnm.Exists, cnm.Forbidden} }

// ErrNoEndpoint is the error for an endpoint that the driver does not know; its
// value is the endpoint's id.
type ErrNoEndpoint string

// Error implements error.
func (ene ErrNoEndpoint) Error() string {
	return fmt.Sprintf("endpoint %q: the driver knows no such endpoint", string(ene))
}

// NotFound marks the error as a types.NotFoundError.
func (ene ErrNoEndpoint) NotFound() {}

// Unwrap makes errors.Is(err, cnm.NotFound) true.
func (ene ErrNoEndpoint) Unwrap() error { return cnm.NotFound }

// ErrActiveRegistration is returned when a driver is already registered for a network type. Its value is the type.
type ErrActiveRegistration string

// Error implements error.
func (ar ErrActiveRegistration) Error() string {
	return fmt.Sprintf("register driver %q: there is one of this name already", string(ar))
}

// Forbidden marks the error as a types.ForbiddenError.
func (ar ErrActiveRegistration) Forbidden() {}

// Unwrap makes the error match both cnm.Exists and cnm.Forbidden with errors.Is.
func (ar ErrActiveRegistration) Unwrap() []error { return []error{cnm.Exists, cnm.Forbidden} }

// ErrNotImplemented is returned, as a pointer, for an operation that a driver does not support.
type ErrNotImplemented struct{}

// Error implements error.
func (eni *ErrNotImplemented) Error() string { return "the driver cannot do that" }

// NotImplemented marks the error as a types.NotImplementedError.
func (eni *ErrNotImplemented) NotImplemented() {}

// Unwrap makes errors.Is(err, cnm.Unsupported) true.
func (eni *ErrNotImplemented) Unwrap() error { return cnm.Unsupported }
