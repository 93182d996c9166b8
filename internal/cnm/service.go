package cnm

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// ServiceOptions holds the settings of a service other than its names and addresses.
type ServiceOptions struct {
	// HealthCheck is the check that backends must pass, in the syntax of ParseHealthCheck. Empty means no check.
	HealthCheck string `json:"healthCheck,omitempty"`
	// Affinity sends all connections from one client to the same backend, as long as that backend exists.
	Affinity bool `json:"affinity,omitempty"`
	// RoundRobin selects DNS round robin: the service has no VIP, and its name resolves to the backends' addresses in
	// rotating order.
	RoundRobin bool `json:"roundRobin,omitempty"`
	// PreferLocal makes a host that has a ready backend send new connections only to its own backends.
	PreferLocal bool `json:"preferLocal,omitempty"`
	// ServicePorts are named ports, which clients can look up as SRV records (RFC 2782).
	ServicePorts []ServicePort `json:"servicePorts,omitempty"`
	// IngressHosts names the hosts that publish the service's ports. Empty means all hosts.
	IngressHosts []string `json:"ingressHosts,omitempty"`
}

// ServicePort is a named port of a service, such as "http".
type ServicePort struct {
	Name string `json:"name"`
	Port
}

// Equal reports whether o and p hold the same settings.
func (o ServiceOptions) Equal(p ServiceOptions) bool {
	return o.HealthCheck == p.HealthCheck && o.Affinity == p.Affinity && o.RoundRobin == p.RoundRobin && slices.Equal(o.ServicePorts, p.ServicePorts) &&
		slices.Equal(o.IngressHosts, p.IngressHosts) && o.PreferLocal == p.PreferLocal
}

// Membership controls whether a backend receives connections from its services.
type Membership struct {
	// Disabled stops new connections to the backend. Open connections are kept.
	Disabled bool `json:"disabled,omitempty"`
	// DrainUntil is when the backend's open connections are reset; zero means never. It is set only if Disabled is
	// true.
	DrainUntil time.Time `json:"drainUntil,omitzero"`
	// Stopping is like [Runtime.Stopping], for a backend that is about to get its stop signal.
	Stopping bool `json:"stopping,omitempty"`
	// StoppingUntil is when Stopping expires, in case the client that set it never stops the container. Zero means never.
	StoppingUntil time.Time `json:"stoppingUntil,omitzero"`
}

// Task describes the swarm service that an endpoint is a task of.
type Task struct {
	Service   string `json:"service"`
	ServiceID string `json:"serviceID"`
	// VirtualIP is the service's VIP in the network; zero if the service uses DNS round robin.
	VirtualIP netip.Addr `json:"virtualIP,omitzero"`
	// Aliases are further names of the service in the network.
	Aliases []string `json:"aliases,omitempty"`
	// Ports are the ports that all hosts publish for the service; set only in the ingress network. Their order matters:
	// Docker treats the same ports in a different order as a different service.
	Ports []TaskPort `json:"ports,omitempty"`
}

// Serves reports whether name is the name or an alias of the task's service. The task may be nil.
func (t *Task) Serves(name string) bool {
	return t != nil && (name == t.Service || slices.Contains(t.Aliases, name))
}

// TaskPort is a port that a swarm publishes on all hosts.
type TaskPort struct {
	Name     string `json:"name,omitempty"`
	Protocol uint8  `json:"protocol"` // IANA protocol number
	// Target is the port in the task, and Published is the port on the hosts.
	Target    uint16 `json:"target"`
	Published uint16 `json:"published"`
}

// checkService validates an endpoint's service name and service options.
func (e *Endpoint) checkService() error {
	if e.Service != "" {
		if err := CheckHostName(e.Service); err != nil {
			return fmt.Errorf("service: %w", err)
		}
	}
	if !e.Balanced {
		if none := (ServiceOptions{}); !none.Equal(e.ServiceOptions) {
			return invalid("health check, affinity, prefer-local, round robin and named ports: apply only to services; create a named service first")
		}
		return nil
	}
	if e.HealthCheck != "" {
		if _, err := ParseHealthCheck(e.HealthCheck); err != nil {
			return err
		}
	}
	if e.RoundRobin && (e.IPv4.IsValid() || e.IPv6.IsValid()) {
		return invalid("service %q: a DNS round-robin service has no VIP; omit the address or the mode", e.Name)
	}
	if e.RoundRobin && e.Affinity {
		return invalid("service %q: with DNS round robin, clients choose the backend; omit the affinity or the mode", e.Name)
	}
	if e.RoundRobin && e.PreferLocal {
		return invalid("service %q: with DNS round robin, clients choose the backend; omit prefer-local or the mode", e.Name)
	}
	for i, p := range e.ServicePorts {
		if err := p.check(); err != nil {
			return err
		}
		if slices.ContainsFunc(e.ServicePorts[:i], func(o ServicePort) bool { return o.Name == p.Name && o.Protocol == p.Protocol }) {
			return invalid("port %q: is given twice", p.Name)
		}
	}
	return nil
}

func (p ServicePort) check() error {
	const longest = 15 // maximum length of a port name: RFC 6335 section 5.1
	letter := func(r rune) bool {
		return alphanumeric(r) || r == '-'
	}
	if p.Name == "" || len(p.Name) > longest || strings.ContainsFunc(p.Name, func(r rune) bool { return !letter(r) }) {
		return invalid("port %q: want a name of 1 to %d letters, digits and hyphens, such as http", p.Name, longest)
	}
	return PortBinding{Protocol: p.Protocol, Port: p.Port.Port}.check()
}

// ParseAffinity parses a session affinity, "ClientIP" or "None", into ServiceOptions.Affinity. Empty means None.
func ParseAffinity(text string) (bool, error) {
	switch strings.ToLower(strings.ReplaceAll(text, "-", "")) {
	case "", "none":
		return false, nil
	case "clientip":
		return true, nil
	}
	return false, invalid("session affinity %q: want ClientIP or None", text)
}

// String formats the port as in "http=80/tcp".
func (p ServicePort) String() string {
	return fmt.Sprintf("%s=%d/%s", p.Name, p.Port.Port, netstate.Protocol(p.Protocol))
}
