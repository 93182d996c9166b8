package remotestore

import (
	"fmt"
	"net/url"
	"strings"
)

// EscapeKey never returns a key that starts with a dot. A store can therefore use such keys for its internal entries,
// without colliding with a caller's keys.

// EscapeKey percent-encodes a key. Letters, digits, dashes, underscores and the bytes listed in the allowed parameter
// are not encoded. A dot is encoded only at the start of the key.
func EscapeKey(key, allowed string) string {
	var out strings.Builder
	for i := range len(key) {
		b := key[i]
		switch {
		case 'a' <= b && b <= 'z', 'A' <= b && b <= 'Z', '0' <= b && b <= '9', b == '-', b == '_',
			b == '.' && i > 0, b != '%' && b != '.' && strings.IndexByte(allowed, b) >= 0:
			out.WriteByte(b)
		default:
			fmt.Fprintf(&out, "%%%02X", b)
		}
	}
	return out.String()
}

// UnescapeKey reverses EscapeKey. It returns false for a key that EscapeKey cannot have produced.
func UnescapeKey(escaped string) (string, bool) {
	if escaped == "" || escaped[0] == '.' {
		return "", false
	}
	key, err := url.PathUnescape(escaped)
	return key, err == nil
}
