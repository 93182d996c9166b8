package ca_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/util/faketime"
)

// A CA that a clock far behind or ahead has dated works with the right time, and so does a certificate from a clock that was ahead.
func TestWrongClock(t *testing.T) {
	var behind, ahead *ca.Authority
	var early *tls.Config
	faketime.Test(t, func(t *testing.T) { // it starts in the year 2000
		behind = newAuthority(t)
		<-time.After(200 * 365 * 24 * time.Hour)
		ahead, early = newAuthority(t), hostTLS(t, behind, "192.0.2.1")
		if err := lasts(behind); err != nil {
			t.Error(err)
		}
	})
	for name, host := range map[string]*tls.Config{
		"a CA from the past": hostTLS(t, behind, "192.0.2.1"), "a CA from the future": hostTLS(t, ahead, "192.0.2.1"), "a certificate from the future": early,
	} {
		if err := handshake(t, host, host); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if now := time.Now(); !ca.Due(&x509.Certificate{NotBefore: now.AddDate(2, 0, 0), NotAfter: now.AddDate(3, 0, 0)}, now) {
		t.Error("a certificate of an earlier release that is not valid yet is not due")
	}
}

// lasts returns an error if a CA's certificate is not valid now.
func lasts(a *ca.Authority) error {
	text, _, err := a.PEM()
	if err != nil {
		return err
	}
	certificate, err := ca.ParseCertificate(text)
	if err == nil && !ca.Current(certificate, time.Now()) {
		err = fmt.Errorf("the CA is valid from %s to %s", certificate.NotBefore, certificate.NotAfter)
	}
	return err
}

// The server of a CA leaves dates to its user, but still refuses a client of another CA.
func TestServerRefusesAnotherCA(t *testing.T) {
	a := newAuthority(t)
	for issuer, accepted := range map[*ca.Authority]bool{a: true, newAuthority(t): false} {
		client := ca.ClientTLS(a.Fingerprint())
		client.Certificates = hostTLS(t, issuer, "192.0.2.1").Certificates
		if err := handshake(t, a.ServerTLS(), client); (err == nil) != accepted {
			t.Errorf("want accepted %t, got %v", accepted, err)
		}
	}
}
