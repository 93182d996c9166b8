package types

import (
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// MaskableError marks an error that a caller may ignore, because the requested operation does not apply.
type MaskableError interface {
	// Maskable is a marker method; it does nothing.
	Maskable()
}

// RetryError marks an error after which the same request may succeed if repeated.
type RetryError interface {
	// Retry is a marker method; it does nothing.
	Retry()
}

// BadRequestError marks an error about a malformed request.
type BadRequestError interface {
	// BadRequest is a marker method; it does nothing.
	BadRequest()
}

// NotFoundError marks an error about a thing that does not exist.
type NotFoundError interface {
	// NotFound is a marker method; it does nothing.
	NotFound()
}

// ForbiddenError marks an error about a request that the current state does not allow.
type ForbiddenError interface {
	// Forbidden is a marker method; it does nothing.
	Forbidden()
}

// NoServiceError marks an error about a service or resource that is not available.
type NoServiceError interface {
	// NoService is a marker method; it does nothing.
	NoService()
}

// TimeoutError marks an error about an operation that took too long. Its Timeout method is unrelated to that of
// net.Error, which returns a bool.
type TimeoutError interface {
	// Timeout is a marker method; it does nothing.
	Timeout()
}

// NotImplementedError marks an error about an unsupported operation.
type NotImplementedError interface {
	// NotImplemented is a marker method; it does nothing.
	NotImplemented()
}

// InternalError marks an internal failure that was not caused by the caller's request.
type InternalError interface {
	// Internal is a marker method; it does nothing.
	Internal()
}

// BadRequestErrorf returns a BadRequestError that matches cnm.Invalid with errors.Is. Like all constructors here, it
// formats as fmt.Errorf does, including %w.
func BadRequestErrorf(format string, params ...interface{}) error {
	return badRequest{classify(fmt.Errorf(format, params...), cnm.Invalid)}
}

// NotFoundErrorf returns a NotFoundError that matches cnm.NotFound with errors.Is.
func NotFoundErrorf(format string, params ...interface{}) error {
	return notFound{classify(fmt.Errorf(format, params...), cnm.NotFound)}
}

// ForbiddenErrorf returns a ForbiddenError. By default, the result matches cnm.Forbidden with errors.Is. If the format
// wraps a cnm.Exists error with %w, the result matches cnm.Exists instead.
func ForbiddenErrorf(format string, params ...interface{}) error {
	return forbidden{classify(fmt.Errorf(format, params...), cnm.Forbidden, cnm.Exists)}
}

// NoServiceErrorf returns a NoServiceError. By default, the result matches cnm.Unavailable with errors.Is. If the
// format wraps a cnm.Exhausted error with %w, the result matches cnm.Exhausted instead.
func NoServiceErrorf(format string, params ...interface{}) error {
	return noService{classify(fmt.Errorf(format, params...), cnm.Unavailable, cnm.Exhausted)}
}

// NotImplementedErrorf returns a NotImplementedError that matches cnm.Unsupported with errors.Is.
func NotImplementedErrorf(format string, params ...interface{}) error {
	return notImplemented{classify(fmt.Errorf(format, params...), cnm.Unsupported)}
}

// TimeoutErrorf returns a TimeoutError that matches cnm.Timeout with errors.Is.
func TimeoutErrorf(format string, params ...interface{}) error {
	return timeout{classify(fmt.Errorf(format, params...), cnm.Timeout)}
}

// InternalErrorf returns an InternalError that matches cnm.Internal with errors.Is.
func InternalErrorf(format string, params ...interface{}) error {
	return internal{classify(fmt.Errorf(format, params...), cnm.Internal)}
}

// InternalMaskableErrorf returns an error that is both an InternalError and a MaskableError, and matches cnm.Internal
// with errors.Is.
func InternalMaskableErrorf(format string, params ...interface{}) error {
	return internalMaskable{classify(fmt.Errorf(format, params...), cnm.Internal)}
}

// RetryErrorf returns a RetryError that matches cnm.Conflict with errors.Is.
func RetryErrorf(format string, params ...interface{}) error {
	return retry{classify(fmt.Errorf(format, params...), cnm.Conflict)}
}

// classified wraps an error that has been given a kind, such as cnm.NotFound. The error types that implement the marker
// interfaces all embed it.
type classified struct{ error }

// Unwrap returns the wrapped error, which carries the kind and the cause.
func (c classified) Unwrap() error { return c.error }

// classify wraps err and gives it one of the listed error kinds. If err's own kind is in the list, that kind is kept.
// Otherwise the result has kinds[0].
func classify(err error, kinds ...cnm.Kind) classified {
	kind := kinds[0]
	if own := cnm.KindOf(err); slices.Contains(kinds, own) {
		kind = own
	}
	return classified{cnm.E("", kind, err)}
}

// These types implement the marker interfaces, such as NotFoundError. They are separate types so that each error
// matches only its own marker interfaces.
type (
	badRequest       struct{ classified }
	notFound         struct{ classified }
	forbidden        struct{ classified }
	noService        struct{ classified }
	notImplemented   struct{ classified }
	timeout          struct{ classified }
	internal         struct{ classified }
	internalMaskable struct{ classified }
	retry            struct{ classified }
)

func (badRequest) BadRequest()         {}
func (notFound) NotFound()             {}
func (forbidden) Forbidden()           {}
func (noService) NoService()           {}
func (notImplemented) NotImplemented() {}
func (timeout) Timeout()               {}
func (internal) Internal()             {}
func (internalMaskable) Internal()     {}
func (internalMaskable) Maskable()     {}
func (retry) Retry()                   {}

// ErrInvalidProtocolBinding is returned for a port binding whose protocol has no ports, such as ICMP. Its value is the
// protocol's name.
type ErrInvalidProtocolBinding string

// Error implements error.
func (ipb ErrInvalidProtocolBinding) Error() string {
	return fmt.Sprintf("protocol %q: has no ports to bind; use tcp, udp or sctp", string(ipb))
}

// Unwrap makes errors.Is(err, cnm.Invalid) true.
func (ipb ErrInvalidProtocolBinding) Unwrap() error { return cnm.Invalid }
