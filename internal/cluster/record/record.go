// Package record decodes and validates the records that hosts write to the cluster store. Unknown fields are ignored.
//
// Records are validated twice. An etcd member validates a worker host's write before committing it. Every host also
// validates the records that it reads, because an external store validates nothing.
package record

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"strings"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

// Key prefixes in the cluster store. The comment after each prefix shows the rest of the key.
const (
	Networks  = "global/network/"  // NETWORK
	Hosts     = "global/host/"     // HOST
	Endpoints = "global/endpoint/" // NETWORK/ENDPOINT
	Names     = "global/endname/"  // NETWORK/NAME, with NAME URL-escaped
	Holders   = "global/floating/" // ADDRESS
)

// NameKey returns the store key that reserves an endpoint name in a network. The value stored at that key is the ID of
// the endpoint that holds the name.
func NameKey(networkID, name string) string { return Names + networkID + "/" + url.PathEscape(name) }

// Decode reads a versioned record. The error is Unsupported for a version that this release does not read.
func Decode[R cnm.Network | cluster.RemoteEndpoint | cluster.Host](value []byte) (*R, error) {
	var head struct {
		Schema int `json:"schema"`
	}
	if err := json.Unmarshal(value, &head); err != nil {
		return nil, cnm.E("", cnm.Internal, err)
	}
	if head.Schema < 1 || head.Schema > cluster.Reads {
		return nil, cnm.E("", cnm.Unsupported, fmt.Errorf("its version is %d, and this host reads 1 to %d; upgrade this host", head.Schema, cluster.Reads))
	}
	record := new(R)
	if err := json.Unmarshal(value, record); err != nil {
		return nil, cnm.E("", cnm.Internal, err)
	}
	return record, nil
}

// Outline decodes only the fields of an endpoint record that are needed to count or delete it: Node, NetworkID, Name,
// HostAccess and HandedOver. It accepts any record version. Fields that cannot be read are left empty.
func Outline(key string, value []byte) *cluster.RemoteEndpoint {
	var head struct {
		Node       string `json:"node"`
		Name       string `json:"name"`
		HostAccess bool   `json:"hostAccess"`
		HandedOver bool   `json:"handedOver"`
	}
	_ = json.Unmarshal(value, &head) // a field with the wrong type does not stop the others from decoding
	networkID, _, _ := strings.Cut(strings.TrimPrefix(key, Endpoints), "/")
	return &cluster.RemoteEndpoint{Node: head.Node, NetworkID: networkID, Name: head.Name, HostAccess: head.HostAccess, HandedOver: head.HandedOver}
}

// Admission is the record that allows a host to use the built-in etcd. It adds the host's role to [cluster.Admission].
type Admission struct {
	cluster.Admission
	// Worker is true if the host has the worker role. The role is also in the host's certificate, but some stored
	// certificates lack it.
	Worker bool `json:"worker,omitempty"`
}

// DecodeAdmission decodes an admission record. It returns an error if the record's format is newer than this release
// supports, because the record may contain restrictions that this release would not enforce. The fields that could be
// read are returned even if there is an error.
func DecodeAdmission(value []byte) (a Admission, err error) {
	err = json.Unmarshal(value, &a)
	return a, errors.Join(cnm.CheckVersion(a.Schema, cluster.Reads), err)
}

// isUnicast reports whether the kernel accepts a as an interface's unicast address.
func isUnicast(a netip.Addr) bool {
	canonical := a.Zone() == "" && !a.Is4In6()
	return canonical && (a.IsGlobalUnicast() || a.IsLinkLocalUnicast() || a.IsLoopback())
}
