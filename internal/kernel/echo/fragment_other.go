//go:build !linux

package echo

import (
	"errors"
	"net"
)

func dontFragment(*net.IPConn, bool) error { return errors.ErrUnsupported }
