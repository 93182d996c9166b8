package membership

import (
	"bytes"
	"errors"
	"net/netip"
	"os"
	"reflect"
	"testing"

	"github.com/docker/libnetwork/internal/cluster/membership/ca"
)

func memberDirectory(t *testing.T) (Directory, Host) {
	t.Helper()
	address := netip.MustParseAddr("192.0.2.1")
	host := Host{ID: "0123456789ab", Name: "rack1", Address: address, Member: true, MemberID: 1<<63 + 1, Stores: []netip.AddrPort{netip.AddrPortFrom(address, StorePort)}}
	authority, err := ca.New()
	if err != nil {
		t.Fatal(err)
	}
	var p Credentials
	var request []byte
	var errs [3]error
	request, p.Key, errs[0] = ca.Request()
	p.Certificate, errs[1] = authority.Issue(request, ca.Host{ID: host.ID, Address: address})
	p.Authority, p.AuthorityKey, errs[2] = authority.PEM()
	f := In(t.TempDir())
	if err := errors.Join(errors.Join(errs[:]...), f.Create(host, p), FatalDamage(f.Repair())); err != nil {
		t.Fatal(err)
	}
	return f, host
}

// meaning returns what the files of a directory say, regardless of how they spell it.
func meaning(f Directory) (out []any) {
	host, err := f.Load()
	out = append(out, host, err, f.Key() != nil)
	if authority, err := f.Authority(); err == nil {
		out = append(out, authority.Fingerprint())
	}
	if certificate, err := f.Certificate(); err == nil {
		out = append(out, certificate.Raw)
	}
	return out
}

func TestNoDamageGoesUnnoticed(t *testing.T) {
	f, _ := memberDirectory(t)
	want := meaning(f)
	for _, name := range []string{hostFile, authorityFile, authorityKeyFile, certificateFile, keyFile} {
		good, err := os.ReadFile(f.file(name))
		if err != nil {
			t.Fatal(err)
		}
		forms := [][]byte{{}, good[:len(good)/2]}
		for i := 0; i < len(good); i += 3 {
			flipped := bytes.Clone(good)
			flipped[i] ^= 1 << (i % 8)
			forms = append(forms, flipped)
		}
		for _, form := range forms {
			if err := os.WriteFile(f.file(name), form, 0o600); err != nil {
				t.Fatal(err)
			}
			found := f.Inspect()
			if len(found) == 0 && reflect.DeepEqual(meaning(f), want) {
				continue // the bit means nothing
			}
			if len(found) != 1 || found[0].File != f.file(name) || found[0].Fatal {
				t.Fatalf("%s as %q: found %v", name, form, found)
			}
		}
		if err := os.Remove(f.file(name)); err != nil {
			t.Fatal(err)
		}
		if found := f.Repair(); len(found) != 1 || !found[0].Repaired || !reflect.DeepEqual(meaning(f), want) {
			t.Fatalf("without %s: found %v", name, found)
		}
	}
}

// An earlier release writes no checksum, a later one more fields, and an editor other white space.
func TestHostRecordOfOtherWriters(t *testing.T) {
	f, host := memberDirectory(t)
	own, err := os.ReadFile(f.file(hostFile))
	if err != nil {
		t.Fatal(err)
	}
	unsummed := append(bytes.Clone(own[:bytes.LastIndexByte(own, ',')]), '}')
	later := append([]byte(`{"later":[1],`), unsummed[1:]...)
	sum, _, _ := checksum(later)
	for _, text := range [][]byte{bytes.ReplaceAll(own, []byte("\n"), []byte("\r\n")), append([]byte(`{"checksum":"`+sum+`",`), later[1:]...), unsummed} {
		if err := os.WriteFile(f.file(hostFile), text, 0o600); err != nil {
			t.Fatal(err)
		}
		found := f.Repair()
		if got, err := f.Load(); len(found) > 0 || err != nil || !reflect.DeepEqual(*got, host) {
			t.Errorf("%s: read %+v, %v, and found %v", text, got, err, found)
		}
	}
	if text, err := os.ReadFile(f.file(hostFile)); err != nil || !bytes.Equal(text, own) {
		t.Errorf("the record has not got its checksum: %s, %v", text, err)
	}
}
