package cnm

import (
	"fmt"
	"net/netip"
	"time"
)

// Message is an entry in the outbox, the persistent retry queue. A message tells a plugin or the cluster store to
// release a resource that was created or allocated for this host.
//
// A message is stored either before the call that creates the resource, or together with the change that deletes the
// resource. The message is removed once it has been delivered.
type Message struct {
	Schema int `json:"schema"`
	// Driver is the name of the network plugin that created the message's Network and Endpoint. It is empty in messages to
	// IPAM drivers.
	Driver   string    `json:"driver,omitempty"`
	Network  *Network  `json:"network,omitempty"`
	Endpoint *Endpoint `json:"endpoint,omitempty"`
	// Left is true if the plugin must be told that Endpoint has left its sandbox.
	Left bool `json:"left,omitempty"`
	// Ended is true if the message reports a deletion. The deleted object is Endpoint if that is set, and otherwise
	// Network.
	Ended bool `json:"ended,omitempty"`

	// Claim names an operation on Network that may have been interrupted, leaving the cluster store and this host's
	// records inconsistent. Claim is set only in messages to the cluster store.
	Claim Claim `json:"claim,omitempty"`
	// Nonce distinguishes ClaimService messages for the same service, so that delivering one message does not delete a later
	// one.
	Nonce string `json:"nonce,omitempty"`
	// NotBefore is the earliest time at which an unfinished move of an endpoint to another host (ClaimMove) is rolled
	// back.
	NotBefore time.Time `json:"notBefore,omitzero"`

	// IPAM names the IPAM driver that must release Address from Pool. If Address is zero, the driver must release the
	// pool itself.
	IPAM    string     `json:"ipam,omitempty"`
	Pool    string     `json:"pool,omitempty"`
	Address netip.Addr `json:"address,omitzero"`
}

// Claim identifies the kind of a pending change to a network in the cluster store.
type Claim string

// These are the operations on a network that a Claim can name. After an interrupted operation, the cluster store is
// corrected to match this host's local records. A creation or deletion that reached only the cluster store is undone.
// For ClaimPolicies, the local policies are written to the cluster store.
const (
	ClaimCreate   Claim = "create"
	ClaimDelete   Claim = "delete"
	ClaimPolicies Claim = "policies"
)

// ClaimMove means that the message's Endpoint is being moved to another host. This host has deleted the endpoint so that
// the other host can create it. If no host creates the endpoint, this host restores it.
const ClaimMove Claim = "move"

// ClaimService means that this host has changed or deleted the declared service Endpoint, and that the cluster store may
// not know yet. While the message is stored, this host's record of the service overrides the store's.
const ClaimService Claim = "service"

// Key returns the message's outbox key; a newer message replaces an older one with the same key. In key order,
// addresses come before their pools, and endpoints before their networks.
func (m *Message) Key() string {
	switch {
	case m.Claim == ClaimMove && m.Endpoint != nil:
		return "cluster/move/" + m.Endpoint.ID
	case m.Claim == ClaimService && m.Endpoint != nil:
		return "cluster/service/" + m.Endpoint.ID + "/" + m.Nonce
	case m.Claim != "":
		return "cluster/" + string(m.Claim) + "/" + m.Network.ID
	case m.IPAM != "" && !m.Address.IsValid():
		return "ipam/" + m.IPAM + "/pool/" + m.Pool
	case m.IPAM != "":
		return "ipam/" + m.IPAM + "/address/" + m.Pool + "/" + m.Address.String()
	case m.Endpoint != nil:
		return "driver/" + m.Driver + "/endpoint/" + m.Endpoint.ID
	}
	return "driver/" + m.Driver + "/network/" + m.Network.ID
}

// To describes the message's recipient, for logs and errors.
func (m *Message) To() string {
	if m.Claim != "" {
		return "the cluster store"
	}
	if m.IPAM != "" {
		return "IPAM driver " + m.IPAM
	}
	return "driver " + m.Driver
}

// Subject says what the message is about, for logs and errors.
func (m *Message) Subject() string {
	switch {
	case m.IPAM != "" && !m.Address.IsValid():
		return fmt.Sprintf("pool %q", m.Pool)
	case m.IPAM != "":
		return fmt.Sprintf("address %s of pool %q", m.Address, m.Pool)
	case m.Endpoint != nil:
		return fmt.Sprintf("endpoint %q on network %q", m.Endpoint.Name, m.Network.Name)
	}
	return fmt.Sprintf("network %q", m.Network.Name)
}
