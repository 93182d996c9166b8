package netstate

// Isolation is the host's firewall table that keeps the containers on another program's bridge from reaching each other,
// except through published ports. Its rules name the bridge, so they can be written before the bridge exists, and they
// cover ports that dnet is never told of. The zero value removes the rules.
type Isolation struct {
	Bridge string
}

func (Isolation) object() {}
func (Isolation) table()  {}

// String returns a short description of the table, for messages. The text also identifies the table in its namespace.
func (Isolation) String() string { return "the isolation of Docker's gateway network" }
