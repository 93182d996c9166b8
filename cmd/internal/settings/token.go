package settings

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/fileowner"
)

// These are the minimum and maximum length of a bearer token, in characters. The minimum keeps tokens from being
// guessed.
const (
	leastToken = 16
	maxToken   = 1024
)

// ReadToken reads a bearer token from a file, and trims surrounding white space. The file must belong to root or the current user, and
// be accessible only to its owner.
func ReadToken(path string) (string, error) {
	fail := func(format string, params ...any) (string, error) {
		return "", cnm.E(fmt.Sprintf("token file %q", path), cnm.Invalid, fmt.Errorf(format, params...))
	}
	file, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return fail("does not exist; create it: (umask 077; openssl rand -hex 32 >%s)", path)
	}
	if err != nil {
		return fail("%w", err)
	}
	defer file.Close() //nolint:errcheck // read only
	info, err := file.Stat()
	if err != nil {
		return fail("%w", err)
	}
	// Skip the permission checks on systems without Unix file owners, which protect files in other ways.
	if owner, _, known := fileowner.Of(info); known {
		const others = 0o077
		if info.Mode().Perm()&others != 0 {
			return fail("is accessible to other users (mode %#o); chmod 600 it, and replace the token", info.Mode().Perm())
		}
		if owner != 0 && owner != os.Geteuid() {
			return fail("belongs to user %d; chown it to root", owner)
		}
	}
	text, err := io.ReadAll(io.LimitReader(file, 2*maxToken))
	if err != nil {
		return fail("%w", err)
	}
	token := strings.TrimSpace(string(text))
	if len(token) < leastToken || len(token) > maxToken {
		return fail("has %d characters; want a token of %d to %d", len(token), leastToken, maxToken)
	}
	// The token must match the b64token syntax of RFC 6750, section 2.1.
	if !regexp.MustCompile(`^[A-Za-z0-9._~+/-]+=*$`).MatchString(token) {
		return fail(`want letters, digits, "-", ".", "_", "~", "+" and "/" only, and "=" at the end`)
	}
	return token, nil
}
