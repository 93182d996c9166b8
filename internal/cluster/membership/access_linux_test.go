package membership_test

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cnm"
)

func TestTunnelLeadsHostsToMembersOnly(t *testing.T) {
	f := found(t)
	host, err := f.folder.Load()
	if err != nil {
		t.Fatal(err)
	}
	own, err := tls.LoadX509KeyPair(f.folder.CertificateFile(), f.folder.KeyFile())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		certificates []tls.Certificate
		to, want     string
	}{
		{[]tls.Certificate{own}, host.Stores[0].String(), "200"},
		{nil, host.Stores[0].String(), "403"},
		{[]tls.Certificate{own}, f.at, "403"},
	} {
		configuration := ca.ClientTLS(f.invite(t, time.Minute).Authority)
		configuration.Certificates = c.certificates
		conn, err := tls.Dial("tcp", f.at, configuration)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = fmt.Fprintf(conn, "CONNECT %s HTTP/1.1\r\nHost: %[1]s\r\n\r\n", c.to)
		if line, err := bufio.NewReader(conn).ReadString('\n'); !strings.Contains(line, c.want) {
			t.Errorf("%d certificates, to %s: %q, %v; want %s", len(c.certificates), c.to, line, err, c.want)
		}
		_ = conn.Close()
	}
}

func TestAdmissionOfLaterVersionAdmitsNobody(t *testing.T) {
	f := found(t)
	certificate, err := f.folder.Certificate()
	if err != nil {
		t.Fatal(err)
	}
	err = f.store.Update(t.Context(), func(tx cnm.Tx) error {
		value, err := tx.Get(cluster.Admissions + "one")
		later := bytes.Replace(value, []byte(`"schema":3`), []byte(`"schema":99`), 1)
		_, now := membership.Identify(certificate, value)
		if _, then := membership.Identify(certificate, later); !now || then {
			t.Errorf("admitted: %v, and by a later version: %v", now, then)
		}
		return errors.Join(err, tx.Put(cluster.Admissions+"one", later))
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := membership.Admissions(t.Context(), f.store); !errors.Is(err, cnm.Unsupported) {
		t.Errorf("listing gives %v", err)
	}
}
