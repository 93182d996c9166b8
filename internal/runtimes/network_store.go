package runtimes

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"

	"go.etcd.io/bbolt"

	"github.com/docker/libnetwork/internal/cnm"
)

// Docker keeps its endpoints and their host ports in a bbolt file. Its format is the same from 20.10 to 29, because a newer
// dockerd restores running containers from it.
const (
	networkStoreFile   = "network/files/local-kv.db"
	networkStoreBucket = "libnetwork"
	endpointKeys       = "docker/network/v1.0/endpoint/"
	bridgeEndpointKeys = "docker/network/v1.0/bridge-endpoint/"
	// copyAttempts is how often the file is copied if Docker commits meanwhile.
	copyAttempts = 50
)

// boundPorts are the host ports that Docker has bound for a container on its own bridges.
type boundPorts struct {
	// ports has a binding for each port, with the container's address.
	ports []cnm.PortBinding
	// onGateway is true if the bridge is docker_gwbridge.
	onGateway bool
	// bridge is the bridge's IPv4 address.
	bridge netip.Addr
}

// networkStorePath returns the path of the file. With userns-remap, the data root has a subdirectory for each mapping, and
// the file in use is the one written last.
func networkStorePath(dataRoot string) string {
	path := filepath.Join(dataRoot, networkStoreFile)
	newest, _ := os.Stat(path) // opening it reports the error
	remapped, _ := filepath.Glob(filepath.Join(dataRoot, "[0-9]*.[0-9]*", networkStoreFile))
	for _, other := range remapped {
		if info, err := os.Stat(other); err == nil && (newest == nil || info.ModTime().After(newest.ModTime())) {
			path, newest = other, info
		}
	}
	return path
}

// readBoundPorts returns the ports of the Docker sandbox whose ID starts with shortID. Docker has the file locked, so it
// reads a nameless copy in the directory scratch.
func readBoundPorts(path, scratch, shortID string) (out boundPorts, err error) {
	file, err := os.CreateTemp(scratch, "docker-networks")
	if err != nil {
		return out, err
	}
	defer file.Close() //nolint:errcheck // bbolt may have closed it
	if err := errors.Join(os.Remove(file.Name()), copyBetweenCommits(file, path)); err != nil {
		return out, err
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if cause := recover(); cause != nil { // bbolt panics on a damaged page
			err = fmt.Errorf("the file is damaged: %v", cause)
		}
	}()
	db, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true, OpenFile: func(string, int, os.FileMode) (*os.File, error) { return file, nil }})
	if err != nil {
		return out, err
	}
	defer db.Close() //nolint:errcheck // nothing was written
	err = db.View(func(tx *bbolt.Tx) error { return out.read(tx.Bucket([]byte(networkStoreBucket)), shortID) })
	return out, err
}

// copyBetweenCommits copies a bbolt file that is in use. A commit overwrites no page of the previous one, and ends with a write
// to one of the first two pages. So the copy is consistent if those have not changed.
func copyBetweenCommits(to *os.File, path string) error {
	from, err := os.Open(path)
	if err != nil {
		return err
	}
	defer from.Close() //nolint:errcheck // only read
	copied, current := make([]byte, 2*os.Getpagesize()), make([]byte, 2*os.Getpagesize())
	for range copyAttempts {
		_, seekErr := from.Seek(0, io.SeekStart)
		_, copyErr := io.Copy(io.NewOffsetWriter(to, 0), from)
		_, copiedErr := to.ReadAt(copied, 0)
		_, currentErr := from.ReadAt(current, 0)
		if err := cmp.Or(seekErr, copyErr, copiedErr, currentErr); err != nil || bytes.Equal(copied, current) {
			return err
		}
	}
	return errors.New("the file keeps changing")
}

func (p *boundPorts) read(bucket *bbolt.Bucket, shortID string) error {
	if bucket == nil {
		return fmt.Errorf("the file has no bucket %q", networkStoreBucket)
	}
	cursor := bucket.Cursor()
	for key, value := cursor.Seek([]byte(endpointKeys)); bytes.HasPrefix(key, []byte(endpointKeys)); key, value = cursor.Next() {
		if !bytes.Contains(value, []byte(shortID)) { // cheaper than decoding
			continue
		}
		ep, err := decodeStored[struct {
			ID, Name, Sandbox string
			JoinInfo          struct{ GW netip.Addr }
		}](value)
		if err != nil {
			return err
		}
		value = bucket.Get([]byte(bridgeEndpointKeys + ep.ID + "/"))
		if value == nil || !strings.HasPrefix(ep.Sandbox, shortID) {
			continue
		}
		bridged, err := decodeStored[struct{ PortMapping []storedPort }](value)
		if err != nil {
			return err
		}
		for _, b := range bridged.PortMapping {
			if b.HostPort != 0 { // on a routed network, a published port has no host port
				p.ports = append(p.ports, cnm.PortBinding{Protocol: b.Proto, IP: b.IP, Port: b.Port, HostIP: b.HostIP, HostPort: b.HostPort})
				p.onGateway, p.bridge = ep.Name == "gateway_"+shortID, cmp.Or(ep.JoinInfo.GW, p.bridge)
			}
		}
	}
	return nil
}

type storedPort struct {
	Proto          uint8
	IP, HostIP     netip.Addr
	Port, HostPort uint16
}

// decodeStored decodes a value, which is a revision number followed by JSON.
func decodeStored[T any](value []byte) (out T, err error) {
	const revisionBytes = 8
	err = json.Unmarshal(value[min(revisionBytes, len(value)):], &out)
	return out, err
}
