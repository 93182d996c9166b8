package engine

import "github.com/docker/libnetwork/internal/cnm"

// ErrorKind classifies an error. It is itself an error, as in errors.Is(err, engine.NotFound). The errors of package
// client match the same kinds.
type ErrorKind = cnm.Kind

// Kinds of error.
const (
	Invalid     ErrorKind = "invalid"        // the request is malformed
	NotFound    ErrorKind = "not found"      // the named object does not exist
	Exists      ErrorKind = "already exists" // the name, address or port is taken
	Forbidden   ErrorKind = "forbidden"      // the current state or the caller's privileges do not allow it
	Exhausted   ErrorKind = "exhausted"      // a subnet, port range or limit is used up
	Unavailable ErrorKind = "unavailable"    // a store or plugin does not answer
	Timeout     ErrorKind = "timeout"        // the operation took too long
	Conflict    ErrorKind = "conflict"       // another process changed the object; try again
	Unsupported ErrorKind = "unsupported"    // this program or kernel cannot do it
	Internal    ErrorKind = "internal"       // a bug, or a failure of the system
)
