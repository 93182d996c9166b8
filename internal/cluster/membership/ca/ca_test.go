package ca_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cnm"
)

func newAuthority(t testing.TB) *ca.Authority {
	t.Helper()
	a, err := ca.New()
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// handshake connects a client and a server, and returns the client's error.
func handshake(t *testing.T, server, client *tls.Config) error {
	t.Helper()
	listener, err := tls.Listen("tcp", "127.0.0.1:0", server)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close() //nolint:errcheck // it ends the test's server
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_, _ = conn.Write([]byte("hello")) // with TLS 1.3 this tells the client that its certificate was taken
			_ = conn.Close()
		}
	}()
	conn, err := tls.Dial("tcp", listener.Addr().String(), client)
	if err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // nothing was sent
	_, err = conn.Read(make([]byte, 1))
	return err
}

func TestClientKnowsTheAuthority(t *testing.T) {
	a, other := newAuthority(t), newAuthority(t)
	certificate, key, err := a.PEM()
	if err != nil {
		t.Fatal(err)
	}
	again, err := ca.Load(certificate, key)
	if err != nil {
		t.Fatal(err)
	}
	if err := handshake(t, again.ServerTLS(), ca.ClientTLS(a.Fingerprint())); err != nil {
		t.Errorf("the authority itself: %v", err)
	}
	if err := handshake(t, other.ServerTLS(), ca.ClientTLS(a.Fingerprint())); !errors.Is(err, ca.ErrStranger) {
		t.Errorf("another authority: %v", err)
	}
	// A host of the cluster must not be taken for the one that lets hosts in.
	if err := handshake(t, hostTLS(t, a, "192.0.2.1"), ca.ClientTLS(a.Fingerprint())); !errors.Is(err, ca.ErrStranger) {
		t.Errorf("a host of the cluster: %v", err)
	}
	if _, err := ca.Load(certificate, keyOf(t, other)); !errors.Is(err, cnm.Invalid) {
		t.Errorf("another authority's key: %v", err)
	}
}

func keyOf(t *testing.T, a *ca.Authority) []byte {
	t.Helper()
	_, key, err := a.PEM()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// hostTLS is the configuration of a host of the cluster, as server and as client.
func hostTLS(t *testing.T, a *ca.Authority, address string) *tls.Config {
	t.Helper()
	request, key, err := ca.Request()
	if err != nil {
		t.Fatal(err)
	}
	signed, err := a.Issue(request, ca.Host{ID: "0123", Address: netip.MustParseAddr(address)})
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(signed, key)
	if err != nil {
		t.Fatal(err)
	}
	certificate, _, err := a.PEM()
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(certificate)
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{pair}, RootCAs: pool, ClientCAs: pool,
		ClientAuth: tls.RequireAndVerifyClientCert, ServerName: address,
	}
}

func TestHostsKnowEachOther(t *testing.T) {
	a, other := newAuthority(t), newAuthority(t)
	one := hostTLS(t, a, "192.0.2.1")
	if err := handshake(t, one, one); err != nil {
		t.Error(err)
	}
	if err := handshake(t, hostTLS(t, other, "192.0.2.1"), one); err == nil {
		t.Error("a host of another cluster was taken for one of this one")
	}
	if err := handshake(t, hostTLS(t, a, "192.0.2.2"), one); err == nil {
		t.Error("a host was taken for another one")
	}
	if _, err := a.Issue([]byte("-----BEGIN CERTIFICATE REQUEST-----\nAAAA\n-----END CERTIFICATE REQUEST-----\n"), ca.Host{}); !errors.Is(err, cnm.Invalid) {
		t.Errorf("a request that is none: %v", err)
	}
}

func TestToken(t *testing.T) {
	token := newAuthority(t).Invite()
	text := token.String()
	if again, err := ca.ParseToken(text); err != nil || again != token {
		t.Errorf("%q is read as %v, %v", text, again, err)
	}
	if len(text) != 72 || strings.ToLower(text) != text {
		t.Errorf("%q is not easily copied", text)
	}
	for _, wrong := range []string{"", "dnet-1-", text[1:], text[:len(text)-1], text + "a", strings.Replace(text, "-1-", "-2-", 1), text[:len(text)-1] + "\n", text[:len(text)-1] + "0", text[:len(text)-1] + "\xff"} {
		if _, err := ca.ParseToken(wrong); !errors.Is(err, cnm.Invalid) {
			t.Errorf("%q: %v", wrong, err)
		}
	}
}

// What is read as a token is written in the same way: there are no two texts of one token.
func FuzzParseToken(f *testing.F) {
	f.Add(newAuthority(f).Invite().String())
	f.Add("dnet-1--")
	f.Fuzz(func(t *testing.T, text string) {
		token, err := ca.ParseToken(text)
		if err == nil && token.String() != text {
			t.Errorf("%q is the token %q", text, token)
		}
		if err != nil && len(text) > 20 && strings.Contains(err.Error(), text) {
			t.Errorf("the error repeats the token %q", text)
		}
	})
}
