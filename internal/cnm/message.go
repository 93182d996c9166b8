package cnm

import (
	"fmt"
	"net/netip"
	"time"
)

// Message informs another process, sooner or later, that something which it made or allocated
// for us has ended. It is recorded before the process may have made it, or with the change
// that ends it, and deleted once it is delivered.
type Message struct {
	Schema int `json:"schema"`
	// Driver is the plugin that made Network, and Endpoint on it if that is not nil. It is
	// empty in messages to address managers.
	Driver   string    `json:"driver,omitempty"`
	Network  *Network  `json:"network,omitempty"`
	Endpoint *Endpoint `json:"endpoint,omitempty"`
	// Left says that the endpoint has left its sandbox.
	Left bool `json:"left,omitempty"`
	// Ended says that the endpoint, or the network if there is none, has ended.
	Ended bool `json:"ended,omitempty"`

	// Claim, in a message to the cluster store, is the change of Network that may have reached only the store, or only this
	// host's records.
	Claim Claim `json:"claim,omitempty"`
	// NotBefore is the earliest time at which a ClaimMove is rolled back.
	NotBefore time.Time `json:"notBefore,omitzero"`

	// IPAM is the address manager that Address of Pool goes back to; an Address that is not
	// valid stands for the pool.
	IPAM    string     `json:"ipam,omitempty"`
	Pool    string     `json:"pool,omitempty"`
	Address netip.Addr `json:"address,omitzero"`
}

// Claim is a change of a network in the cluster store.
type Claim string

// The records of the host decide: a creation or deletion that they lack is rolled back, and policies that they have are published.
const (
	ClaimCreate   Claim = "create"
	ClaimDelete   Claim = "delete"
	ClaimPolicies Claim = "policies"
)

// ClaimMove is for an Endpoint that this host has deleted for another host to create. It is created here again if no host has it.
const ClaimMove Claim = "move"

// Key names the message among all: a newer one takes the place of an older one. Sorted by their keys,
// messages about addresses come before those about their pools, and endpoints before networks.
func (m *Message) Key() string {
	switch {
	case m.Claim == ClaimMove && m.Endpoint != nil:
		return "cluster/move/" + m.Endpoint.ID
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

// To names the process that gets the message.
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
