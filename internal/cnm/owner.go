package cnm

// LabelOwner is the label that marks networks and endpoints created by a declaration. Its value is the declaration's
// name; only that declaration changes or deletes them.
const LabelOwner = "dnet.owner"

// Owner returns the owner name that marks the network's kernel state.
func (n *Network) Owner() string { return "network/" + n.ID }

// ParentOwner returns the owner name that marks a host interface shared by several networks as their parent.
func ParentOwner(link string) string { return "parent/" + link }

// Owner returns the owner name that marks the endpoint's kernel state.
func (e *Endpoint) Owner() string { return "endpoint/" + e.ID }

// Owner returns the owner name that marks the sandbox's own kernel state.
func (s *Sandbox) Owner() string { return "sandbox/" + s.ID }
