package httpserver

import (
	"crypto/sha256"
	"crypto/subtle"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// sameSite rejects cross-origin requests from browsers. It relies on the Origin and Sec-Fetch-Site headers, which other
// clients do not send (Fetch Metadata; RFC 6454 section 7).
func sameSite(req *http.Request) error {
	if origin := req.Header.Get("Origin"); origin != "" {
		from, err := url.Parse(origin)
		if err != nil || from.Host == "" || !strings.EqualFold(from.Host, req.Host) {
			return status(http.StatusForbidden, cnm.Forbidden, "origin %q: cross-origin requests are not allowed", origin)
		}
	}
	switch site := req.Header.Get("Sec-Fetch-Site"); site {
	case "", "none", "same-origin":
		return nil
	default:
		return status(http.StatusForbidden, cnm.Forbidden, "request from a %s page: cross-origin requests are not allowed", site)
	}
}

// RequireToken rejects requests without the header "Authorization: Bearer TOKEN" (RFC 6750, section 2.1). It calls
// token for each request, so the token may change.
func RequireToken(next http.Handler, token func() string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		scheme, given, _ := strings.Cut(req.Header.Get("Authorization"), " ")
		// Compare hashes, so that timing reveals nothing, not even the token's length.
		got, want := sha256.Sum256([]byte(strings.TrimSpace(given))), sha256.Sum256([]byte(token()))
		if !strings.EqualFold(scheme, "Bearer") || subtle.ConstantTimeCompare(got[:], want[:]) != 1 {
			w.Header().Set("WWW-Authenticate", "Bearer")
			http.Error(w, "this daemon requires its token over TCP; pass it with --token-file", http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, req)
	})
}

// Guard protects a TCP listener against DNS rebinding. It rejects requests whose Host header is not an IP address,
// "localhost" or one of hosts.
func Guard(next http.Handler, hosts ...string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		host := req.Host
		if name, _, err := net.SplitHostPort(host); err == nil {
			host = name
		}
		host = strings.Trim(host, "[]")
		_, err := netip.ParseAddr(host)
		known := err == nil || strings.EqualFold(host, "localhost") ||
			slices.ContainsFunc(hosts, func(allowed string) bool { return strings.EqualFold(allowed, host) })
		if !known {
			http.Error(w, quote("host", req.Host)+": is not a name of this daemon; use an address, or allow the name in the daemon's configuration", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, req)
	})
}
