package worker

import (
	"encoding/json"
	"errors"
	"net/netip"
	"strings"

	"github.com/docker/libnetwork/internal/datastore/remotestore"
	"github.com/docker/libnetwork/internal/ipams/shared"
)

// These types decode the records that package ipams/shared stores for an address pool and for a claimed address.
type (
	pool struct {
		Instance string       `json:"instance"`
		Prefix   netip.Prefix `json:"prefix"`
	}
	claim struct {
		Schema  int    `json:"schema"`
		Node    string `json:"node"`
		Gateway bool   `json:"gateway"`
		MAC     string `json:"mac"`
		shared.Idle
	}
)

// claimVersion is the only version of claim records that all hosts can read.
const claimVersion = 1

// address checks a worker's write to an address claim, the record that reserves an IP address for a host. A worker may
// claim a free address, release its own claims, and release claims in a deleted pool.
func (c *commit) address(rest string, w remotestore.Write) error {
	instance, text, _ := strings.Cut(rest, "/")
	var subnet netip.Prefix
	for _, p := range listed[pool](c, pools) {
		if p.Instance == instance {
			subnet = p.Prefix
		}
	}
	if was, found := stored[claim](c, w.Key); found && subnet.IsValid() && (was.Node != c.ID || was.Gateway) {
		return errForeign
	}
	if w.Delete {
		return nil
	}
	var is claim
	if err := json.Unmarshal(w.Value, &is); err != nil {
		return err
	}
	if is.Node != c.ID || is.Gateway {
		return errForeign
	}
	// Validate the claim strictly: one claim that other hosts cannot parse would make the whole pool unusable.
	if address, err := netip.ParseAddr(text); err != nil || address.String() != text || !usable(subnet, address) || is.Schema != claimVersion {
		return errors.New("it is not a valid claim of an address in a pool")
	}
	return nil
}

// usable reports whether an address is in a subnet, and is neither its network address nor its broadcast address.
func usable(subnet netip.Prefix, address netip.Addr) bool {
	if !subnet.Contains(address) {
		return false
	}
	return subnet.Bits() >= address.BitLen()-1 || (address != subnet.Addr() && (address.Is6() || subnet.Contains(address.Next())))
}
