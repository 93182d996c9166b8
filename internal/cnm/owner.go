package cnm

// LabelOwner is the label that marks networks and endpoints created by a declaration, such as a file given to "dnet
// apply". Its value is the declaration's name; only that declaration changes or deletes them.
const LabelOwner = "dnet.owner"

// Owner returns the tag, "network/ID", that marks kernel objects as belonging to the network.
func (n *Network) Owner() string { return "network/" + n.ID }

// ParentOwner returns the tag, "parent/LINK", that marks a host interface which several networks share as their parent.
func ParentOwner(link string) string { return "parent/" + link }

// Owner returns the tag, "endpoint/ID", that marks kernel objects as belonging to the endpoint.
func (e *Endpoint) Owner() string { return "endpoint/" + e.ID }

// Owner returns the tag, "sandbox/ID", that marks kernel objects as belonging to the sandbox itself.
func (s *Sandbox) Owner() string { return "sandbox/" + s.ID }
