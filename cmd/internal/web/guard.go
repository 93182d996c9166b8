package web

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// guard wraps a handler to set security headers on each response and to reject cross-site requests. To prevent DNS
// rebinding, it also requires the Host header to be an IP address, "localhost" or the given name.
func guard(next http.Handler, name string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTime)) // fails only with httptest's recorder, which has no deadlines
		for name, value := range map[string]string{
			"Cache-Control": "no-store", "Content-Security-Policy": policy, "Cross-Origin-Opener-Policy": "same-origin",
			"Cross-Origin-Resource-Policy": "same-origin", "Referrer-Policy": "no-referrer", "X-Content-Type-Options": "nosniff",
		} {
			w.Header().Set(name, value)
		}
		if err := foreign(r, name); err != nil {
			fail(w, err)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// foreign returns an error for a cross-site request, or one with an unknown Host.
func foreign(r *http.Request, name string) error {
	host := r.Host
	if split, _, err := net.SplitHostPort(host); err == nil {
		host = split
	}
	host = strings.Trim(host, "[]")
	if _, err := netip.ParseAddr(host); err != nil && !strings.EqualFold(host, "localhost") && (name == "" || !strings.EqualFold(host, name)) {
		return cnm.E("", cnm.Forbidden, fmt.Errorf("host %q: not an allowed host name; open the page by IP address, or pass the name to --listen", host))
	}
	if origin := r.Header.Get("Origin"); origin != "" {
		if from, err := url.Parse(origin); err != nil || !strings.EqualFold(from.Host, r.Host) {
			return cnm.E("", cnm.Forbidden, fmt.Errorf("origin %q: cross-origin requests are not allowed", origin))
		}
	}
	// Browsers say in the Sec-Fetch-Site header whether another site made the request. Such requests are refused,
	// except for following a link to the page itself.
	switch r.Header.Get("Sec-Fetch-Site") {
	case "", "none", "same-origin":
		return nil
	}
	if r.URL.Path == "/" && r.Header.Get("Sec-Fetch-Dest") == "document" {
		return nil
	}
	return cnm.E("", cnm.Forbidden, errors.New("cross-origin requests are not allowed"))
}
