package membership_test

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/faketime"
)

// A host without the CA key renews a certificate that has expired, as one does that a clock in the past has dated. That gives it
// nothing else, and nothing at all once it is removed.
func TestExpiredCertificateIsRenewed(t *testing.T) {
	f := found(t)
	in, err := join(t, f.at, f.invite(t, time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	folder := membership.In(t.TempDir())
	a, err := f.folder.Authority()
	request, requestErr := ca.RequestAgain(in.Credentials.Key)
	faketime.Test(t, func(t *testing.T) { // in the year 2000
		if err = errors.Join(err, requestErr); err == nil {
			in.Credentials.Certificate, err = a.Issue(request, ca.Host{ID: in.Host.ID, Address: in.Host.Address})
		}
	})
	if err := errors.Join(err, folder.Create(in.Host, in.Credentials)); err != nil {
		t.Fatal(err)
	}
	if err := folder.Client().TakeKey(t.Context()); err == nil || !strings.Contains(err.Error(), "only hosts of the cluster") {
		t.Errorf("the CA key for an expired certificate: %v", err)
	}
	if err := folder.Client().Renew(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	if due, err := folder.Due(time.Now()); due || err != nil {
		t.Errorf("the renewed certificate is due: %t, %v", due, err)
	}

	err = f.store.Update(t.Context(), func(tx cnm.Tx) error { return tx.Delete(cluster.Admissions + in.Host.ID) })
	if err := errors.Join(err, os.WriteFile(folder.CertificateFile(), in.Credentials.Certificate, 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := folder.Client().Renew(t.Context(), false); !errors.Is(err, cnm.Forbidden) {
		t.Errorf("a removed host renews: %v", err)
	}
}
