package membership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/durable"
)

// While a cluster has one etcd member, each other administrator host keeps a standby backup, from which it can recover
// the cluster alone. The backup is a directory like a copy of etcd data, so it is restored, compared and set aside by the
// same code. It has dumpFile in place of etcd's own files.
const (
	standbyDir = "standby"
	// dumpFile holds a savedDump, in JSON.
	dumpFile    = "dump.json"
	dumpVersion = 1
)

// ErrKeyRefused says that the etcd member does not share the CA key, as when etcd has just grown. Do not modify it.
var ErrKeyRefused = errors.New("the etcd member does not share the CA key")

// savedDump is the content of dumpFile.
type savedDump struct {
	Version int `json:"version"`
	lineage.Dump
}

// Standby returns the directory of this host's standby backup. Its [Data.Written] is zero if the host has none.
func (f Directory) Standby() Data { return Data(f.file(standbyDir)) }

// SavedDump returns the records of a standby backup, or nil if the directory has no such backup.
func (d Data) SavedDump() (*lineage.Dump, error) {
	op := fmt.Sprintf("backup %q", string(d))
	text, err := os.ReadFile(d.file(dumpFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, cnm.E(op, cnm.Forbidden, err)
	}
	var saved savedDump
	if err := json.Unmarshal(text, &saved); err != nil {
		return nil, cnm.E(op, cnm.Invalid, fmt.Errorf("is damaged: %w", err))
	}
	if saved.Version != dumpVersion {
		return nil, cnm.E(op, cnm.Invalid, fmt.Errorf("has version %d, and this release reads version %d", saved.Version, dumpVersion))
	}
	return &saved.Dump, nil
}

// SaveStandby replaces the standby backup. The first time, it also fetches the CA key from the etcd member. The key is
// stored only inside the backup, so this host does not begin to admit other hosts.
func (c Client) SaveStandby(ctx context.Context, dump *lineage.Dump) error {
	standby := Directory(c.Standby())
	if _, err := standby.Authority(); err != nil {
		if err := c.saveStandbyCA(ctx, standby); err != nil {
			return err
		}
	}
	text, err := json.Marshal(savedDump{dumpVersion, *dump})
	if err != nil {
		return cnm.E("", cnm.Internal, err)
	}
	return standby.write(dumpFile, text)
}

func (c Client) saveStandbyCA(ctx context.Context, standby Directory) error {
	var certificate, key []byte
	own, err := c.Authority() // a former member still has the key
	if err != nil {
		if own, err = c.fetchAuthority(ctx); errors.Is(err, cnm.Forbidden) {
			return errors.Join(ErrKeyRefused, err)
		}
	}
	if err == nil {
		certificate, key, err = own.PEM()
	}
	if err != nil {
		return err
	}
	if err := durable.MkdirAll(string(standby), 0o700); err != nil {
		return cnm.E("", cnm.Forbidden, err)
	}
	return errors.Join(standby.write(authorityFile, certificate), standby.write(authorityKeyFile, key))
}

// fetchAuthority asks the join servers for the CA key, and checks that it belongs to the cluster's CA certificate.
func (c Client) fetchAuthority(ctx context.Context) (*ca.Authority, error) {
	const op = "get the cluster CA key"
	var answer credentialsReply
	if err := c.ask(ctx, keyPath, requestTimeout, renewRequest{}, &answer); err != nil {
		return nil, cnm.Wrap(op, err)
	}
	certificate, err := os.ReadFile(c.AuthorityFile())
	if err != nil {
		return nil, cnm.E(op, cnm.Forbidden, err)
	}
	authority, err := ca.Load(certificate, answer.AuthorityKey)
	return authority, cnm.Wrap(op, err)
}

// SetStandbyAside moves the standby backup to the copies directory. It returns the new path, or "" if there is no standby backup.
func (f Directory) SetStandbyAside() (Data, error) { return f.setAside(f.Standby()) }
