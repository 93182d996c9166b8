package cnm

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/docker/libnetwork/internal/netstate"
)

// ServiceOptions are what a service was made with, beside its names and addresses.
type ServiceOptions struct {
	// HealthCheck is what its members must pass: see ParseHealthCheck. Empty is nothing.
	HealthCheck string `json:"healthCheck,omitempty"`
	// Affinity says that all connections of a client go to the same member, as long as that is there.
	Affinity bool `json:"affinity,omitempty"`
	// RoundRobin says that the service has no address: its name answers with the addresses of its members, in turns.
	RoundRobin bool `json:"roundRobin,omitempty"`
	// ServicePorts have names, by which clients find their numbers (RFC 2782).
	ServicePorts []ServicePort `json:"servicePorts,omitempty"`
	// IngressHosts are the names of the hosts that publish the service's ports; none stands for all.
	IngressHosts []string `json:"ingressHosts,omitempty"`
}

// ServicePort is a port of a service that has a name, such as "http".
type ServicePort struct {
	Name string `json:"name"`
	Port
}

// Equal reports whether two services were made with the same.
func (o ServiceOptions) Equal(p ServiceOptions) bool {
	return o.HealthCheck == p.HealthCheck && o.Affinity == p.Affinity && o.RoundRobin == p.RoundRobin && slices.Equal(o.ServicePorts, p.ServicePorts) &&
		slices.Equal(o.IngressHosts, p.IngressHosts)
}

// Membership says whether an endpoint gets connections as a member of services.
type Membership struct {
	// Disabled says that it gets no new ones. Open ones stay.
	Disabled bool `json:"disabled,omitempty"`
	// DrainUntil is when its open ones are ended; zero for never. It is set only if Disabled is true.
	DrainUntil time.Time `json:"drainUntil,omitzero"`
}

// Task says which service of a cluster's manager an endpoint is a task of.
type Task struct {
	Service   string `json:"service"`
	ServiceID string `json:"serviceID"`
	// VirtualIP is the service's address in the network; the zero Addr if its name answers with the addresses of its tasks.
	VirtualIP netip.Addr `json:"virtualIP,omitzero"`
	// Aliases are further names of the service in the network.
	Aliases []string `json:"aliases,omitempty"`
	// Ports are those that all hosts publish for the service, in the ingress network only. Docker Engines take the same ports
	// in another order for another service.
	Ports []TaskPort `json:"ports,omitempty"`
}

// Serves reports whether a name is one of the task's service. The task may be nil.
func (t *Task) Serves(name string) bool {
	return t != nil && (name == t.Service || slices.Contains(t.Aliases, name))
}

// TaskPort is a port that all hosts of a manager's cluster publish.
type TaskPort struct {
	Name     string `json:"name,omitempty"`
	Protocol uint8  `json:"protocol"` // IANA protocol number
	// Target is the port of the task, and Published that of the hosts.
	Target    uint16 `json:"target"`
	Published uint16 `json:"published"`
}

// checkService refuses what an endpoint cannot have of a service, or as one.
func (e *Endpoint) checkService() error {
	if e.Service != "" {
		if err := CheckHostName(e.Service); err != nil {
			return fmt.Errorf("service: %w", err)
		}
	}
	if !e.Balanced {
		if none := (ServiceOptions{}); !none.Equal(e.ServiceOptions) {
			return invalid("health check, affinity, round robin and named ports: apply only to services; create a named service first")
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
	const longest = 15 // of the name of a port: RFC 6335 section 5.1
	letter := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-'
	}
	if p.Name == "" || len(p.Name) > longest || strings.ContainsFunc(p.Name, func(r rune) bool { return !letter(r) }) {
		return invalid("port %q: want a name of 1 to %d letters, digits and hyphens, such as http", p.Name, longest)
	}
	return PortBinding{Protocol: p.Protocol, Port: p.Port.Port}.check()
}

// CheckByProgram starts health checks that run a program.
const CheckByProgram = "exec:"

// HealthCheck is a check of a service's members.
type HealthCheck struct {
	// Protocol is "tcp" for members that take connections at the port, "http" for those that answer there without an error,
	// and "exec" for those for which a command succeeds.
	Protocol string
	Port     uint16
	Path     string // begins with a slash
	// Command is a program of the host with its arguments. It runs in the network namespace of the member.
	Command []string
}

// ParseHealthCheck reads "tcp:PORT", "http:PORT/PATH" or "exec:PROGRAM ARGUMENT...". Blanks part the arguments; nothing quotes them.
func ParseHealthCheck(text string) (HealthCheck, error) {
	protocol, rest, _ := strings.Cut(text, ":")
	if strings.HasPrefix(text, CheckByProgram) {
		command := strings.Fields(rest)
		if len(command) == 0 || !strings.HasPrefix(command[0], "/") || strings.ContainsFunc(rest, unicode.IsControl) {
			return HealthCheck{}, invalid("health check %q: want the path of an executable on the host after exec:, as in \"exec:/usr/bin/pg_isready -h 127.0.0.1\"", text)
		}
		return HealthCheck{Protocol: protocol, Command: command}, nil
	}
	number, path, _ := strings.Cut(rest, "/")
	parsed, err := strconv.ParseUint(number, 10, 16)
	wrong := strings.ContainsFunc(path, func(r rune) bool { return r <= ' ' || r > unicode.MaxASCII })
	if err != nil || parsed == 0 || wrong || protocol != "http" && (protocol != "tcp" || strings.Contains(rest, "/")) {
		return HealthCheck{}, invalid("health check %q: want tcp:PORT, http:PORT/PATH or exec:PROGRAM ARGUMENT", text)
	}
	return HealthCheck{Protocol: protocol, Port: uint16(parsed), Path: "/" + path}, nil
}

// String returns the port as people write it: "http=80/tcp".
func (p ServicePort) String() string {
	return fmt.Sprintf("%s=%d/%s", p.Name, p.Port.Port, netstate.Protocol(p.Protocol))
}
