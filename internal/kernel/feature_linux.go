package kernel

import (
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/util/release"
)

// keepsAddrProtocol reports whether the kernel stores the address attribute IFA_PROTO, as Linux 5.18 and later do. It
// checks the kernel version instead of probing, because no address may have that attribute yet.
func keepsAddrProtocol() bool { return atLeast(Release(), "5.18") }

// Release returns the running kernel's release, such as "6.1.0-18-amd64", or "" if it is unknown.
func Release() string {
	var name unix.Utsname
	if unix.Uname(&name) != nil {
		return ""
	}
	return unix.ByteSliceToString(name.Release[:])
}

// atLeast reports whether a kernel release such as "6.1.0-18-amd64" is a minimum such as "5.18", or later.
func atLeast(running, minimum string) bool { return !release.IsBefore(running, minimum) }
