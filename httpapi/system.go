package httpapi

import "time"

// Info is the response of GET /info.
type Info struct {
	// Version is the daemon's version.
	Version string `json:"version"`
	// ControllerID identifies the daemon's data, and is the host's ID in a cluster.
	ControllerID string `json:"controller_id"`
	// Drivers names the network drivers.
	Drivers []string `json:"drivers"`
	// IPAMDrivers names the IPAM drivers.
	IPAMDrivers []string `json:"ipam_drivers"`
	// DefaultNetwork names the network of containers that specify none.
	DefaultNetwork string `json:"default_network"`
	// DefaultDriver names the driver of networks that specify none.
	DefaultDriver string `json:"default_driver"`
	// Firewall is the firewall backend in use, or "none".
	Firewall string `json:"firewall"`
	// DataDir is the directory for persistent state.
	DataDir string `json:"data_dir"`
	// ExecRoot is the directory for run-time files, such as namespaces.
	ExecRoot string `json:"exec_root"`
	// DockerAPI is the socket of the read-only Docker API, if the daemon serves that.
	DockerAPI string `json:"docker_api,omitempty"`
	// Labels are the labels of the daemon's configuration.
	Labels []string `json:"labels,omitempty"`
	// Started is when the daemon started.
	Started time.Time `json:"started"`
	// PID is the daemon's process ID.
	PID int `json:"pid"`
	// Networks counts the networks.
	Networks int `json:"networks"`
	// Endpoints counts the endpoints on this host.
	Endpoints int `json:"endpoints"`
	// Sandboxes counts the sandboxes on this host.
	Sandboxes int `json:"sandboxes"`
	// Kernel is the release of the running kernel.
	Kernel string `json:"kernel"`
	// Go is the Go version that the daemon was built with.
	Go string `json:"go"`
}

// Version is the response of GET /version.
type Version struct {
	// Version is the daemon's version, such as "0.5.0".
	Version string `json:"version"`
}

// Health is the response of GET /health: 200 if Healthy is true, 503 otherwise.
type Health struct {
	// Healthy is true if there are no problems.
	Healthy bool `json:"healthy"`
	// Problems describes each problem in one sentence.
	Problems []string `json:"problems,omitempty"`
}

// Event describes a committed change. GET /events streams them as server-sent events, with Sequence as the ID,
// "type.action" as the event name, and this struct as JSON data.
type Event struct {
	// Sequence increases by one with each event. After a daemon restart it continues at a higher number.
	Sequence uint64 `json:"sequence"`
	// Time is when the change happened.
	Time time.Time `json:"time"`
	// Type is "network", "endpoint", "sandbox" or "controller".
	Type string `json:"type"`
	// Action is "create", "delete", "join", "leave", "rename", "refresh", "ready", "repair", "rotate" (a new key for
	// encrypted networks), "lease" (a DHCP lease was refused or has expired, or its address has changed), or "missed"
	// (the client was too slow, and lost events).
	Action string `json:"action"`
	// ID and Name identify the network, endpoint or sandbox.
	ID   string `json:"id,omitempty"`
	Name string `json:"name,omitempty"`
	// Network, NetworkID, Container and SandboxID identify related objects.
	Network   string `json:"network,omitempty"`
	NetworkID string `json:"network_id,omitempty"`
	Container string `json:"container_id,omitempty"`
	SandboxID string `json:"sandbox_id,omitempty"`
	// Detail is an optional human-readable description.
	Detail string `json:"detail,omitempty"`
}

// RepairReport is the response of POST /repair; with ?dry-run=true nothing is changed. A client that accepts
// application/x-ndjson receives a stream of RepairProgress lines instead, the last of which holds the report.
type RepairReport struct {
	// DryRun is true if nothing was changed, as requested.
	DryRun bool `json:"dry_run"`
	// Differences lists what was repaired, or would be in a dry run.
	Differences []Difference `json:"differences"`
	// Errors lists the failures of the repair.
	Errors []string `json:"errors,omitempty"`
}

// RepairProgress reports the progress of a repair, as one line of a JSON stream. The last line has the Report, or the
// Error that ended the repair.
type RepairProgress struct {
	// Done counts the networks and sandboxes that are finished.
	Done int `json:"done"`
	// Total counts all networks and sandboxes to repair.
	Total int `json:"total"`
	// Subject names the one that was just finished.
	Subject string `json:"subject,omitempty"`
	// Report is the result, in the last line.
	Report *RepairReport `json:"report,omitempty"`
	// Error is what ended the repair, in the last line.
	Error *Error `json:"error,omitempty"`
}

// Difference is a mismatch between the kernel state and the daemon's stored records.
type Difference struct {
	// Subject names the affected object, such as `network "web"`. It may also name a leftover kernel object for which
	// the daemon has no record.
	Subject string `json:"subject"`
	// Changes describes each kernel change that the repair needs.
	Changes []string `json:"changes"`
}

// Finding is the result of one diagnostic check in the response of GET /doctor.
type Finding struct {
	// Check is the name of the check, such as "ip-forwarding".
	Check string `json:"check"`
	// Level is "ok", "info", "warning" or "error".
	Level string `json:"level"`
	// Message describes the result of the check.
	Message string `json:"message"`
	// Fix says how to solve the problem; empty if there is nothing to do.
	Fix string `json:"fix,omitempty"`
	// RunIn says where the command in Fix must be run. It identifies the daemon's network namespace and the current
	// boot of its machine. It is set only if Fix is a shell command that "dnet doctor --fix" can run.
	RunIn string `json:"run_in,omitempty"`
}

// Levels of findings.
const (
	LevelOK      = "ok"
	LevelInfo    = "info"
	LevelWarning = "warning"
	LevelError   = "error"
)

// Question holds the query parameters of GET /why.
type Question struct {
	// Host is the name or ID of the cluster host that traces the packet. By default that is the daemon's own host, or the host of the
	// container that From names.
	Host string
	// From is the source: a container, a Compose service, an address, "host" or "outside".
	From string
	// To is the destination: a name as the source resolves it, an address, or "host".
	To string
	// Port is the destination port, and zero for "icmp".
	Port int
	// Protocol is "tcp", "udp", "sctp" or "icmp". Empty means "tcp".
	Protocol string
	// Connect selects the test connections for TCP, which carry no data. If it is true, the source connects to each address or backend of
	// the destination. If it is nil or true, another host connects to a published port in the place of an outside client. If it is false,
	// no test connection is made.
	Connect *bool
}

// Explanation is the response of GET /why?from=A&to=B&port=N&protocol=tcp. It traces a packet's path and the rules that
// decide its fate. With host=NAME, that host of the cluster answers.
type Explanation struct {
	// From is the sender, as given in the request.
	From string `json:"from"`
	// To is the destination, as given in the request.
	To string `json:"to"`
	// Address is the IP address that To resolves to.
	Address string `json:"address"`
	// Port is the destination port, if the protocol has ports.
	Port int `json:"port,omitempty"`
	// Protocol is "tcp", "udp", "sctp" or "icmp".
	Protocol string `json:"protocol"`
	// Allowed is true if nothing that dnet controls stops the packet.
	Allowed bool `json:"allowed"`
	// Outcome is OutcomeArrives, OutcomeUnheard, OutcomeDropped or OutcomeUnknown.
	Outcome string `json:"outcome"`
	// Leaves is true if the packet was followed only until it leaves the host, so that its arrival is not known.
	Leaves bool `json:"leaves,omitempty"`
	// Next, if set, suggests a command to run next, and why.
	Next string `json:"next,omitempty"`
	// Source is the source address that the receiver sees. It is empty if the packet keeps the sender's own address and
	// the daemon does not know that address.
	Source string `json:"source,omitempty"`
	// Tried counts the test connections from the source.
	Tried int `json:"tried,omitempty"`
	// Failed counts the test connections that were refused or not established.
	Failed int `json:"failed,omitempty"`
	// Steps is the packet's path, in order. The last step with a verdict explains the outcome.
	Steps []Step `json:"steps"`
}

// Values of Explanation.Outcome.
const (
	// OutcomeArrives means that the packet reaches its destination, or leaves the part of the path that dnet controls.
	OutcomeArrives = "arrives"
	// OutcomeUnheard means that the packet arrives, but nothing listens on the port.
	OutcomeUnheard = "unheard"
	// OutcomeDropped means that the packet does not reach its destination.
	OutcomeDropped = "dropped"
	// OutcomeUnknown means that the daemon cannot predict the result. The step whose text begins with "cannot tell"
	// gives the cause. The destination may be a name that only upstream DNS servers can resolve; the trace does not
	// query them. Or the packet may pass through something that the daemon does not model, such as another program's
	// NAT or proxy, or a rule that the daemon cannot evaluate.
	OutcomeUnknown = "unknown"
)

// Step is one hop on a packet's path.
type Step struct {
	// Where is the location of the step, such as `container "web"` or "host".
	Where string `json:"where"`
	// What describes what happens to the packet at this step.
	What string `json:"what"`
	// Rule is the firewall rule that applies, if any.
	Rule string `json:"rule,omitempty"`
	// Verdict is "pass", "translate", "drop" or empty.
	Verdict string `json:"verdict,omitempty"`
}
