package netstate

// ServicePort identifies a published TCP port of a service, in one IP family.
type ServicePort struct {
	Port uint16
	IPv6 bool
}

// StayParts is the number of equal parts into which a port's new connections are divided, by a hash of the client's address
// and port. A host can keep any number of these parts for its own backends.
const StayParts = 16

// ArrivalReport is what one host tells another about its published ports.
type ArrivalReport struct {
	// From is the address of the sender's end of the ingress tunnel.
	From MAC
	// Counts has the number of connections that clients have lately opened to each port at that host.
	Counts map[ServicePort]uint32
}
