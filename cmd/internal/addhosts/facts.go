package addhosts

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/internal/setup"
	"github.com/docker/libnetwork/internal/util/release"
)

// facts is a host's state, as survey.sh prints it.
type facts struct {
	// complete is false if the output was cut off.
	complete bool

	// user is the account that will use dnet. groups has both the names and the numbers of its groups.
	user   string
	isRoot bool
	groups []string

	// machine is the architecture by uname, and packageFormat is deb, rpm or empty.
	machine       string
	packageFormat string
	hasSystemd    bool
	// distribution is the ID in /etc/os-release, and relatives are its ID_LIKE.
	distribution string
	relatives    []string

	addresses []linkAddress
	// sshClient is the address from which the host sees the SSH connection come.
	sshClient netip.Addr
	// sshPort is the port at which that connection arrives.
	sshPort string
	// source is the source address of the host's route to the cluster.
	source netip.Addr
	// defaultLink is the interface of the default route.
	defaultLink string

	// version is empty if dnet is not installed, and id if its daemon does not answer.
	version        string
	id             string
	halfInstalled  bool
	hasUnit        bool
	unitEnabled    bool
	hasCredentials bool
	// daemonVersion differs from version between an installation and the daemon's restart.
	daemonVersion string
	// isInUsrLocal is true if the program is the tarball's or that of "make install", which would hide a package.
	isInUsrLocal bool
	// socketGroup and socketGID own the daemon's socket now. configuredGroup is the setting socketgroup.
	socketGroup     string
	socketGID       string
	configuredGroup string
	// setup says what "dnet setup docker" would do. It is nil without dnet, and if setupErr is set.
	setup    *setup.Report
	setupErr error
	// wasWorker is true if an interrupted run has removed the host's old entry, which was a worker's.
	wasWorker bool
	// hostsJSON has an entry for each host of its cluster.
	hostsJSON []string

	// dockerVersion is empty if Docker does not run.
	dockerVersion  string
	dockerGroup    string
	dockerFirewall string
	isDockerSnap   bool

	// firewall is ufw, firewalld or empty.
	firewall      string
	firewallRules []string
	// hasInputRules is true if the host has neither, but other rules that drop some incoming packets.
	hasInputRules bool
	// zones has a line for each active zone of firewalld: its name, and then its interfaces.
	zones       []string
	defaultZone string
}

// linkAddress is an IP address of an interface.
type linkAddress struct {
	address netip.Addr
	link    string
}

// parseFacts reads lines of a key and a value. If a key that takes one value is repeated, the first nonempty
// value counts.
func parseFacts(text string) facts {
	values := make(map[string][]string)
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		values[key] = append(values[key], value)
	}
	has := func(key string) bool { return len(values[key]) > 0 }
	first := func(key string) string { return cmp.Or(values[key]...) }

	f := facts{
		complete:        has("end"),
		user:            first("user"),
		isRoot:          first("uid") == "0",
		groups:          strings.Fields(first("groups")),
		machine:         first("machine"),
		packageFormat:   first("format"),
		hasSystemd:      has("systemd"),
		distribution:    first("distribution"),
		relatives:       strings.Fields(first("relatives")),
		sshClient:       parseAddress(first("client")),
		source:          parseAddress(first("source")),
		defaultLink:     first("uplink"),
		version:         first("version"),
		id:              first("id"),
		daemonVersion:   first("daemon-version"),
		isInUsrLocal:    has("in-usr-local"),
		halfInstalled:   has("unfinished"),
		hasUnit:         has("unit"),
		unitEnabled:     has("enabled"),
		hasCredentials:  has("credentials"),
		configuredGroup: first("configured-group"),
		wasWorker:       has("was-worker"),
		sshPort:         first("ssh-port"),
		hasInputRules:   has("input-rules"),
		hostsJSON:       values["host"],
		dockerVersion:   first("docker"),
		dockerGroup:     first("docker-group"),
		isDockerSnap:    has("docker-snap"),
		dockerFirewall:  first("docker-firewall"),
		firewall:        first("firewall"),
		firewallRules:   values["rule"],
		zones:           values["zone"],
		defaultZone:     first("default-zone"),
	}
	f.socketGroup, f.socketGID, _ = strings.Cut(first("socket-group"), " ")

	if has("setup-error") {
		f.setupErr = errors.New(strings.TrimPrefix(first("setup-error"), "dnet: "))
	} else if has("setup") {
		f.setupErr = json.Unmarshal([]byte(first("setup")), &f.setup)
	}

	for _, line := range values["address"] {
		text, link, _ := strings.Cut(line, " ")
		if address := parseAddress(text); address.IsValid() {
			f.addresses = append(f.addresses, linkAddress{address: address, link: link})
		}
	}
	return f
}

// parseAddress returns the zero Addr if the text is not an IP address.
func parseAddress(text string) netip.Addr {
	address, _ := netip.ParseAddr(text) // zero on error
	return address.Unmap()
}

// linkOf returns the interface that has an address, or "".
func (f facts) linkOf(address netip.Addr) string {
	for _, own := range f.addresses {
		if own.address == address {
			return own.link
		}
	}
	return ""
}

// resolveAddress returns the address that the user means by an IP address or an interface.
func (f facts) resolveAddress(text string) (netip.Addr, error) {
	if address, err := netip.ParseAddr(text); err == nil {
		if !address.IsGlobalUnicast() || address.Zone() != "" {
			return netip.Addr{}, fmt.Errorf("--address: other hosts cannot reach %s", address)
		}
		return address.Unmap(), nil
	}

	for _, own := range f.addresses {
		if own.link == text {
			return own.address, nil
		}
	}
	return netip.Addr{}, fmt.Errorf("--address: %q is neither an IP address nor an interface that has one", text)
}

// dockerAPI returns the host's setting dockerapi, or "" if it has none.
func (f facts) dockerAPI() string {
	if f.setup == nil {
		return ""
	}
	return f.setup.DockerAPI
}

func (f facts) daemonRuns() bool { return f.id != "" }

// hasOldDocker reports whether the host's Docker is older than 28. A build from source has no number, and is taken to
// be recent.
func (f facts) hasOldDocker() bool { return release.IsKnownBefore(f.dockerVersion, "28") }

// dockerInstructions returns the URL of Docker's installation instructions for the host's distribution.
func (f facts) dockerInstructions() string {
	const index = "https://docs.docker.com/engine/install/"

	if slices.Contains([]string{"centos", "debian", "fedora", "rhel", "ubuntu"}, f.distribution) {
		return index + f.distribution + "/"
	}

	// Fedora is missing here, because Amazon Linux calls itself a relative, and cannot use Fedora's packages.
	for _, relative := range f.relatives {
		if slices.Contains([]string{"debian", "rhel", "ubuntu"}, relative) {
			return index + relative + "/"
		}
	}

	return index
}
