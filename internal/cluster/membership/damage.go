package membership

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/util/durable"
)

// spareDir is the subdirectory that has a second copy of the host record and of each PEM file. The only host of a
// cluster could get them from nowhere else.
const spareDir = "spare"

// Advice for a damaged file that has no intact copy.
const (
	adviseRejoin = `Join again, which keeps the containers connected. On another etcd member, run:
  dnet cluster token
Then run the printed join command on this host. If there is no other member, recover or restore the cluster. See:
  dnet cluster restore --help`
	adviseCopy    = "copy the file from another host of the cluster, where it is the same"
	adviseFetch   = `an etcd member fetches it again from another member; if there is none, write the field "authority_key" of a backup to the file, decoded from base64`
	adviseWriting = "the daemon repairs it within seconds, if the disk can be written"
)

// Damage describes a file of the membership directory that cannot be used.
type Damage struct {
	// File is the file's path, and Cause describes the damage.
	File  string
	Cause error
	// Advice says how the file gets repaired. It may have several lines.
	Advice string
	// Fatal is true if the file has no intact copy, and the host cannot take part in the cluster without it.
	Fatal bool
	// Repaired is true once the file has been replaced.
	Repaired bool
}

// Error implements error.
func (d Damage) Error() string {
	return fmt.Sprintf("file %q is damaged (%v); %s", d.File, d.Cause, strings.ReplaceAll(d.Advice, "\n", "\n  "))
}

// checksum returns a host record's computed CRC and its stored CRC, which earlier releases omit. The CRC covers fields
// that this release does not know, and ignores white space.
func checksum(text []byte) (computed, stored string, err error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(text, &fields); err != nil {
		return "", "", err
	}
	if sum, has := fields["checksum"]; has {
		if err := json.Unmarshal(sum, &stored); err != nil {
			return "", "", err
		}
		delete(fields, "checksum")
	}
	canonical, err := json.Marshal(fields)
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(canonical)), stored, err
}

// encodeHost returns the content of hostFile.
func encodeHost(h Host) ([]byte, error) {
	text, err := json.Marshal(h)
	if err != nil {
		return nil, err
	}
	sum, _, err := checksum(text)
	if err != nil {
		return nil, err
	}
	return json.MarshalIndent(struct {
		Host
		Checksum string `json:"checksum"`
	}{h, sum}, "", "  ")
}

// decodeHost parses the content of hostFile, and reports whether it has a checksum.
func decodeHost(text []byte) (h *Host, summed bool, err error) {
	computed, stored, err := checksum(text)
	if err != nil {
		return nil, false, err
	}
	if stored != "" && stored != computed {
		return nil, false, errors.New("its checksum does not match")
	}
	h = new(Host)
	if err := json.Unmarshal(text, h); err != nil {
		return nil, false, err
	}
	return h, stored != "", nil
}

// Inspect returns the damaged files. It changes nothing.
func (f Directory) Inspect() []Damage { return (&inspection{dir: f}).run() }

// Repair replaces each damaged file with its copy, and brings the copies up to date. It returns the files that were
// damaged. It writes nothing if all is well.
func (f Directory) Repair() []Damage { return (&inspection{dir: f, repair: true}).run() }

// FatalDamage returns the first damage that keeps the host out of the cluster, or nil.
func FatalDamage(all []Damage) error {
	for _, d := range all {
		if d.Fatal {
			return d
		}
	}
	return nil
}

// inspection is one pass over the files of a directory.
type inspection struct {
	dir    Directory
	repair bool
	found  []Damage
}

// run checks each file against the ones before it, so it stops at the first that is lost.
func (i *inspection) run() []Damage {
	var host *Host
	var summed bool
	var trusted *x509.Certificate
	var authority, certificate []byte
	for _, file := range []struct {
		name, advice string
		check        func([]byte) error
	}{
		{authorityFile, adviseCopy, func(text []byte) (err error) {
			if trusted, err = ca.ParseCertificate(text); err != nil {
				return err
			}
			authority = text
			return trusted.CheckSignatureFrom(trusted)
		}},
		{certificateFile, adviseRejoin, func(text []byte) error {
			parsed, err := ca.ParseCertificate(text)
			if err != nil {
				return err
			}
			certificate = text
			return parsed.CheckSignatureFrom(trusted)
		}},
		{keyFile, adviseRejoin, func(text []byte) error { _, err := tls.X509KeyPair(certificate, text); return err }},
		{hostFile, adviseRejoin, func(text []byte) (err error) {
			if host, summed, err = decodeHost(text); err != nil {
				return err
			}
			if host.Version == 0 && (host.ID == "" || !host.Address.IsValid() || len(host.Stores) == 0) {
				err = errors.New("it lacks the host's ID, its address or the etcd members")
			}
			return err
		}},
	} {
		if cause := i.check(file.name, file.check); isShortage(cause) {
			return i.found // the next pass reads the rest
		} else if cause != nil {
			return append(i.found, Damage{File: i.dir.file(file.name), Cause: cause, Advice: file.advice, Fatal: true})
		}
	}
	if i.repair && !summed && host.Version == 0 {
		_ = i.dir.Update(*host) // the record works without a checksum too
	}
	i.checkAuthorityKey(host, authority)
	if _, err := i.dir.invitations(); err != nil && !isShortage(err) {
		i.replace(tokenFile, err, []byte("[]"), false) // its tokens are no longer valid
	}
	return i.found
}

// checkAuthorityKey checks the CA key, which only etcd members need.
func (i *inspection) checkAuthorityKey(host *Host, authority []byte) {
	check := func(text []byte) error { _, err := ca.Load(authority, text); return err }
	if _, cause := i.dir.read(authorityKeyFile, check); cause != nil && !isShortage(cause) && !host.Member {
		if i.repair { // the next pass tries again after an error
			_, _ = os.Remove(i.dir.file(authorityKeyFile)), os.Remove(i.dir.spare().file(authorityKeyFile))
		}
		return
	}
	if cause := i.check(authorityKeyFile, check); cause != nil && !isShortage(cause) && !errors.Is(cause, errMissing) { // a new member has yet to fetch it
		i.found = append(i.found, Damage{File: i.dir.file(authorityKeyFile), Cause: cause, Advice: adviseFetch})
	}
}

// check verifies a file, and falls back to its spare copy. If both are unusable, it returns the original file's error.
func (i *inspection) check(name string, check func([]byte) error) (cause error) {
	spare := i.dir.spare()
	text, cause := i.dir.read(name, check)
	if cause == nil {
		if kept, _ := os.ReadFile(spare.file(name)); i.repair && !bytes.Equal(kept, text) && durable.MkdirAll(string(spare), 0o700) == nil {
			_ = spare.write(name, text) // a full disk must not keep the host out of the cluster; the next pass tries again
		}
		return nil
	}
	if isShortage(cause) {
		return cause
	}

	text, err := spare.read(name, check)
	if isShortage(err) {
		return err
	} else if err != nil {
		return cause
	}
	i.replace(name, cause, text, name != authorityKeyFile)
	return nil
}

// isShortage reports whether a file could not be read for lack of descriptors or memory, which says nothing about the file.
func isShortage(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM)
}

// replace reports a damaged file whose right content is known, and in a repair writes that.
func (i *inspection) replace(name string, cause error, content []byte, needed bool) {
	d := Damage{File: i.dir.file(name), Cause: cause, Advice: adviseWriting}
	if i.repair {
		d.Repaired = i.dir.write(name, content) == nil
		d.Fatal = needed && !d.Repaired
	}
	i.found = append(i.found, d)
}

func (f Directory) spare() Directory { return Directory(f.file(spareDir)) }

var errMissing = errors.New("it is missing")

// read returns the content of a file, if it passes the check.
func (f Directory) read(name string, check func([]byte) error) ([]byte, error) {
	text, err := os.ReadFile(f.file(name))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, errMissing
	case err != nil:
		return nil, err
	case len(text) == 0:
		return nil, errors.New("it is empty")
	}
	return text, check(text)
}

// Salvage returns the host record. If the record is lost, it returns one with the ID, address and role from the host's
// certificate. It never returns nil.
func (f Directory) Salvage() *Host {
	for _, dir := range []Directory{f, f.spare()} {
		if host, err := dir.Load(); err == nil {
			return host
		}
	}
	var owner ca.Host
	if certificate, err := f.Certificate(); err == nil {
		owner, _ = ca.Owner(certificate) // zero after an error
	}
	return &Host{ID: owner.ID, Address: owner.Address, Worker: owner.Worker}
}

// HasLog reports whether the etcd member's write-ahead log exists.
func (f Directory) HasLog() bool { return f.Data().HasLog() }
