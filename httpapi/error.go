package httpapi

import "github.com/docker/libnetwork/internal/cnm"

// HTTP status codes (RFC 9110, section 15). They are repeated here because importing net/http would slow the start of
// short-lived clients.
const (
	badRequest          = 400
	unauthorized        = 401
	forbidden           = 403
	notFound            = 404
	requestTimeout      = 408
	internalServerError = 500
	notImplemented      = 501
	serviceUnavailable  = 503
)

// Error is the body of an error response for clients that accept JSON. The Go client returns it as an error, which
// errors.Is matches against error kinds such as engine.NotFound.
type Error struct {
	// Message names the operation and object that failed, and the cause.
	Message string `json:"message"`
	// Kind classifies the error, for example "not found" or "invalid".
	Kind cnm.Kind `json:"kind"`
	// Detail gives advice on what to do, if the message does not already.
	Detail string `json:"detail,omitempty"`
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// Unwrap returns the kind, for errors.Is and cnm.KindOf.
func (e *Error) Unwrap() error { return e.Kind }

// kind maps an error kind to its HTTP status, exit code and CNI error code.
type kind struct {
	kind cnm.Kind
	// status is the HTTP status code. For error kinds that the legacy API also had, it is the code that the legacy API
	// used.
	status int
	// exit is the exit code of the command line.
	exit int
	// cni is the CNI error code. Codes from 100 on are plugin-specific.
	cni uint
}

// kinds returns the table of error kinds and their codes. The order matters: if several kinds share an HTTP status,
// KindOfStatus returns the first of them.
func kinds() []kind {
	return []kind{
		{cnm.Invalid, badRequest, 2, 7},
		{cnm.NotFound, notFound, 3, 101},
		{cnm.Forbidden, forbidden, 5, 103},
		{cnm.Exists, forbidden, 4, 102},
		{cnm.Timeout, requestTimeout, 6, 11},
		{cnm.Unavailable, serviceUnavailable, 7, 11},
		{cnm.Exhausted, serviceUnavailable, 8, 104},
		{cnm.Conflict, serviceUnavailable, 9, 11},
		{cnm.Unsupported, notImplemented, 10, 2},
		{cnm.Internal, internalServerError, 1, 100},
	}
}

// Status returns the HTTP status for an error kind.
func Status(k cnm.Kind) int {
	for _, known := range kinds() {
		if known.kind == k {
			return known.status
		}
	}
	return internalServerError
}

// ExitCode returns the command-line exit code for an error kind: 1 for internal errors and unknown kinds, and 2 or more
// for errors that the caller can act on.
func ExitCode(k cnm.Kind) int {
	for _, known := range kinds() {
		if known.kind == k {
			return known.exit
		}
	}
	return 1
}

// CNICode returns the CNI error code for an error kind, following section "Error" of the CNI specification: 2 for
// unsupported, 7 for an invalid configuration, 11 for "try again later", and 100 or more for kinds without a standard
// code.
func CNICode(k cnm.Kind) uint {
	const other = 100
	for _, known := range kinds() {
		if known.kind == k {
			return known.cni
		}
	}
	return other
}

// KindOfStatus returns the error kind for an HTTP status. Clients use it when a response has no Error body.
func KindOfStatus(status int) cnm.Kind {
	for _, known := range kinds() {
		if known.status == status {
			return known.kind
		}
	}
	if status == unauthorized { // the request lacks a token or a password
		return cnm.Forbidden
	}
	if status >= badRequest && status < internalServerError {
		return cnm.Invalid
	}
	return cnm.Internal
}
