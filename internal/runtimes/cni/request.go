package cni

import (
	"strings"
	"unicode/utf8"

	"github.com/containernetworking/cni/pkg/types"
)

// Commands of the specification, section "CNI operations".
const (
	commandAdd     = "ADD"
	commandDelete  = "DEL"
	commandCheck   = "CHECK"
	commandStatus  = "STATUS"
	commandGC      = "GC"
	commandVersion = "VERSION"
)

// request holds the CNI parameters from the environment.
type request struct {
	command     string
	container   string
	netns       string
	ifname      string
	args        string
	environment func(string) string
}

// maxID is the maximum length of a container ID, in bytes. The specification sets no limit; runtimes use 64.
const maxID = 256

// maxInterface is IFNAMSIZ minus the NUL (linux/if.h).
const maxInterface = 15

// newRequest reads the CNI environment variables. Its error names any that is missing or malformed.
func newRequest(environment func(string) string) (*request, error) {
	r := &request{
		command: environment("CNI_COMMAND"), container: environment("CNI_CONTAINERID"), netns: environment("CNI_NETNS"),
		ifname: environment("CNI_IFNAME"), args: environment("CNI_ARGS"), environment: environment,
	}
	switch r.command {
	case "":
		return r, badEnvironment("CNI_COMMAND: is missing; this is a CNI plugin, which container runtimes start")
	case commandAdd, commandCheck:
		return r, r.require("CNI_CONTAINERID", "CNI_NETNS", "CNI_IFNAME")
	case commandDelete:
		return r, r.require("CNI_CONTAINERID", "CNI_IFNAME")
	case commandStatus, commandVersion:
		return r, nil
	case commandGC:
		return r, r.require("CNI_PATH")
	}
	return r, badEnvironment("CNI_COMMAND %q: want ADD, DEL, CHECK, GC, STATUS or VERSION", r.command)
}

func badEnvironment(format string, arguments ...any) *types.Error {
	return fail(types.ErrInvalidEnvironmentVariables, format, arguments...)
}

// require returns an error if one of the named environment variables is not set, or if the container ID or the
// interface name is malformed.
func (r *request) require(names ...string) error {
	var missing []string
	for _, name := range names {
		if r.environment(name) == "" {
			missing = append(missing, name)
		}
	}
	switch {
	case len(missing) > 0:
		return badEnvironment("%s: is missing for %s", strings.Join(missing, ", "), r.command)
	case r.container != "" && !validID(r.container):
		return badEnvironment("CNI_CONTAINERID %q: want a letter or digit, and then up to %d letters, digits, '_', '.' or '-'", r.container, maxID-1)
	case r.ifname != "" && !validInterface(r.ifname):
		return badEnvironment("CNI_IFNAME %q: want 1 to %d characters without blanks, '/', ':' and '%%', and not '.' or '..'", r.ifname, maxInterface)
	}
	return nil
}

// validID reports whether id is valid according to the section "Parameters" of the CNI specification. An ID starts with
// a letter or digit, and continues with letters, digits, '_', '.' and '-'. It has at most maxID bytes.
func validID(id string) bool {
	if len(id) > maxID {
		return false
	}
	for i, r := range []byte(id) {
		letter := (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z')
		alphanumeric := letter || (r >= '0' && r <= '9')
		if !alphanumeric && (i == 0 || !strings.ContainsRune("_.-", rune(r))) {
			return false
		}
	}
	return id != ""
}

// validInterface reports whether the kernel would accept an interface name and use it unchanged (dev_valid_name in
// net/core/dev.c). A name such as "eth%d" is rejected, because the kernel would expand it as a pattern.
func validInterface(name string) bool {
	// Reject invalid UTF-8 too, because the name is stored as JSON.
	if name == "" || !utf8.ValidString(name) || name == "." || name == ".." || len(name) > maxInterface {
		return false
	}
	return !strings.ContainsFunc(name, func(r rune) bool { return r == '/' || r == ':' || r == '%' || r <= ' ' || r == 0x7f })
}
