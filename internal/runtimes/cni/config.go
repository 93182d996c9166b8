package cni

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/containernetworking/cni/pkg/types"
	types100 "github.com/containernetworking/cni/pkg/types/100"
	"github.com/containernetworking/cni/pkg/version"
)

// Configuration defaults and limits.
const (
	// DefaultDataDir is the directory in which the plugin stores its networks and endpoints when there is no daemon.
	DefaultDataDir = "/var/lib/dnet-cni"
	// DefaultExecRoot is the directory for runtime files that do not survive a reboot.
	DefaultExecRoot = "/run/dnet-cni"

	defaultLockTimeout = 30 * time.Second
	maxLockTimeout     = 10 * time.Minute
	defaultDriver      = "bridge"
	driverOverlay      = "overlay"
	// largestInput is the maximum configuration size in bytes. GC's list of valid attachments may have thousands of
	// entries.
	largestInput = 8 << 20
)

// Names of the network and endpoint options that the plugin sets from keys in the CNI configuration.
const (
	optMTU          = "com.docker.network.driver.mtu"
	optBridge       = "com.docker.network.bridge.name"
	optMasquerade   = "com.docker.network.bridge.enable_ip_masquerade"
	optInterface    = "com.docker.network.endpoint.ifname"
	optIngress      = "com.docker.network.endpoint.bandwidth.ingress"
	optIngressBurst = optIngress + ".burst"
	optEgress       = "com.docker.network.endpoint.bandwidth.egress"
	optEgressBurst  = optEgress + ".burst"
)

// supported returns the supported versions of the CNI specification, oldest first.
func supported() []string { return []string{"0.3.0", "0.3.1", "0.4.0", "1.0.0", "1.1.0"} }

// latest returns the newest supported version, which is used for output if the configuration names none.
func latest() string { all := supported(); return all[len(all)-1] }

// configuration is a parsed CNI network configuration.
type configuration struct {
	version, name string
	// socket is the daemon's address, or empty if there is no daemon.
	socket            string
	dataDir, execRoot string
	// lockTimeout is the maximum time to wait for a lock that another plugin call holds, or for the daemon to answer.
	lockTimeout time.Duration
	// firewall is the firewall backend. Empty leaves the choice to the library.
	firewall   string
	network    network
	dns        types.DNS
	attachment attachment
	previous   *types100.Result
	// static is nil unless the IPAM type is "static".
	static *static
	// valid lists the attachments that GC must keep. It is nil if none were given.
	valid []types.GCAttachment
	// notes tell the user which settings were taken without effect.
	notes []string
}

// network is the network that a configuration describes.
type network struct {
	Name     string            `json:"name"`
	Driver   string            `json:"driver"`
	Subnets  []subnet          `json:"subnets,omitempty"`
	IPv4     bool              `json:"ipv4"`
	IPv6     bool              `json:"ipv6"`
	Internal bool              `json:"internal,omitempty"`
	Options  map[string]string `json:"options,omitempty"`
	// given holds the configuration keys that were set explicitly. Only these keys are compared with an existing
	// network that the plugin did not create.
	given map[string]bool
	// anySubnet is set if the runtime passes the subnets with each ADD. The subnets are then unknown during STATUS.
	anySubnet bool
	// podman is the name of the podman network, or empty in CNI calls. If it is set, an existing network is matched by
	// name alone, because "podman network create" has already checked the settings.
	podman string
	// existing is set if the configuration refers to a network that must already exist. The plugin never creates it.
	existing bool
}

// subnet is the configuration of one of a network's subnets.
type subnet struct {
	// Subnet is in CIDR form, and Range is the part of it that automatic addresses come from.
	Subnet  string            `json:"subnet"`
	Range   string            `json:"range,omitempty"`
	Gateway string            `json:"gateway,omitempty"`
	Aux     map[string]string `json:"aux,omitempty"`
	// Implied is the gateway that host-local's routes imply, if Gateway is empty. It is left out of the network's label,
	// so that a network that an earlier release created from the same configuration still matches.
	Implied string `json:"-"`
}

// decodeVersion returns the configuration's cniVersion, which the response must use.
func decodeVersion(text []byte) (string, error) {
	var conf struct {
		CNIVersion string `json:"cniVersion"`
	}
	if err := json.Unmarshal(text, &conf); err != nil {
		return latest(), fail(types.ErrDecodingFailure, "decode configuration: %s", err)
	}
	given := conf.CNIVersion
	if given == "" {
		given = "0.1.0" // the CNI version from before the cniVersion key existed
	}
	if !slices.Contains(supported(), given) {
		wrong := fail(types.ErrIncompatibleCNIVersion, "key \"cniVersion\" with value %q: this plugin supports %s", conf.CNIVersion, strings.Join(supported(), ", "))
		return latest(), wrong
	}
	return given, nil
}

// decodeConfig parses a configuration for a command. Package setting has the rule for the reference plugins' keys.
func decodeConfig(text []byte, r *request) (*configuration, error) {
	answer, err := decodeVersion(text)
	if err != nil {
		return &configuration{version: answer}, err
	}
	c := &configuration{version: answer, dataDir: DefaultDataDir, execRoot: DefaultExecRoot, lockTimeout: defaultLockTimeout}
	// The GC and STATUS commands were added in version 1.1.0 of the CNI specification.
	if newer := r.command == commandGC || r.command == commandStatus; newer && answer != "1.1.0" {
		return c, fail(types.ErrIncompatibleCNIVersion, "%s with cniVersion %q: requires 1.1.0", r.command, answer)
	}
	o, err := newObject("", text)
	if err != nil {
		return c, err
	}
	if err := c.decodeLocation(o); err != nil {
		return c, err
	}
	if r.command == commandDelete {
		return c, nil // DEL needs no other keys, because it uses the stored attachment
	}
	// Version 1.1.0 of the specification called this key "cni.dev/attachments" until an erratum renamed it, so accept
	// both.
	if !o.take("cni.dev/valid-attachments", &c.valid) {
		o.take("cni.dev/attachments", &c.valid)
	}
	if r.command == commandGC {
		return c, o.firstError()
	}
	return c, c.decodeRest(o, r)
}

func (o *object) firstError() error {
	if len(o.errs) > 0 {
		return o.errs[0]
	}
	return nil
}

// decodeLocation reads the configuration keys that name the network and say where its records are kept. DEL needs no
// other keys.
func (c *configuration) decodeLocation(o *object) error {
	var ours string
	o.take("name", &c.name)
	o.take("network", &ours)
	o.take("socket", &c.socket)
	o.take("dataDir", &c.dataDir)
	o.take("execRoot", &c.execRoot)
	o.take("firewall", &c.firewall)
	var timeout string
	timed := o.take("lockTimeout", &timeout)
	if err := o.firstError(); err != nil {
		return err
	}
	if !validID(c.name) {
		return invalid("key \"name\" with value %q: want a letter or digit, and then letters, digits, '_', '.' or '-'", c.name)
	}
	c.network.Name = ours
	if ours == "" {
		c.network.Name = c.name
	}
	if len(ours) > maxID {
		return invalid("key \"network\": has %d bytes; want %d at most", len(ours), maxID)
	}
	for key, path := range map[string]string{"dataDir": c.dataDir, "execRoot": c.execRoot} {
		if !filepath.IsAbs(path) {
			return invalid("key %q with value %q: want an absolute path", key, path)
		}
	}
	if c.socket != "" && !filepath.IsAbs(c.socket) && !strings.Contains(c.socket, "://") {
		return invalid("key \"socket\" with value %q: want an absolute path, or an address such as tcp://127.0.0.1:2385", c.socket)
	}
	if timed {
		d, err := time.ParseDuration(timeout)
		if err != nil || d <= 0 || d > maxLockTimeout {
			return invalid("key \"lockTimeout\" with value %q: want a time up to %s, such as 30s", timeout, maxLockTimeout)
		}
		c.lockTimeout = d
	}
	return nil
}

// decodeRest reads the configuration keys that DEL and GC do not need: the settings of the network and the attachment.
func (c *configuration) decodeRest(o *object, r *request) error {
	var capabilities map[string]bool
	o.take("capabilities", &capabilities)
	for _, known := range []string{"cniVersion", "cniVersions", "type"} {
		o.remove(known)
	}
	for key := range o.members {
		if strings.HasPrefix(key, "cni.dev/") {
			delete(o.members, key) // ignore these keys: the prefix is reserved for keys that runtimes add
		}
	}
	c.decodeNetwork(o, r)
	c.network.anySubnet = len(c.network.Subnets) == 0 && (capabilities["ipRanges"] || c.static != nil)
	dns := o.child("dns")
	c.dns = takeDNS(dns, "nameservers")
	if err := dns.done(); err != nil {
		return err
	}
	c.attachment = attachment{container: r.container, ifname: r.ifname, netns: r.netns, chained: !capabilities["bandwidth"]}
	o.mac(&c.attachment) // the macvlan plugin's key, which the runtime's request overrides
	if err := c.decodeRuntime(o, r); err != nil {
		return err
	}
	c.applyStatic()
	hold := true
	o.take("holdPorts", &hold)
	for i := range c.attachment.ports {
		c.attachment.ports[i].Held = !hold
	}
	if err := c.decodePrevious(o); err != nil {
		return err
	}
	return o.done()
}

// decodeNetwork reads the keys that define the network.
func (c *configuration) decodeNetwork(o *object, r *request) {
	n := &c.network
	n.Driver, n.IPv4, n.given = defaultDriver, true, make(map[string]bool)
	n.Options = make(map[string]string)
	given := func(key string, ok bool) bool {
		if ok {
			n.given[key] = true
		}
		return ok
	}
	given("driver", o.take("driver", &n.Driver))
	if n.Driver == "null" || n.Driver == "host" {
		o.refuse("driver", n.Driver, "gives a container no interface; want bridge, macvlan, ipvlan or overlay")
	}
	if n.Driver == driverOverlay && c.socket == "" {
		o.refuse("driver", n.Driver, "requires the daemon; set the key \"socket\" to its socket")
	}
	given("internal", o.take("internal", &n.Internal))
	given("options", o.take("options", &n.Options))
	var ipv4, ipv6 bool
	has4, has6 := o.take("ipv4", &ipv4), o.take("ipv6", &ipv6)
	c.decodeReference(o)
	stock := o.has("ipam")
	subnets, routes := c.decodeSubnets(o, r)
	c.decodeGateway(o, stock, routes)
	given("subnets", len(subnets) > 0)
	n.Subnets = normal(subnets)
	n.IPv4, n.IPv6 = families(subnets)
	if given("ipv4", has4) {
		n.IPv4 = ipv4
	}
	if given("ipv6", has6) {
		n.IPv6 = ipv6
	}
}

// option sets the driver option that a configuration key such as "mtu" stands for. It records an error if the "options"
// object gives that option a different value.
func (c *configuration) option(o *object, key, name, value string) {
	if old, ok := c.network.Options[name]; ok && old != value {
		o.refuse(key, value, "conflicts with \"options\": "+name+" is "+old)
		return
	}
	c.network.Options[name] = value
	c.network.given["options"] = true
}

// decodePrevious reads prevResult: the result of an earlier ADD, or of the previous plugin in the chain.
func (c *configuration) decodePrevious(o *object) error {
	text := o.remove("prevResult")
	if text == nil {
		return nil
	}
	result, err := version.NewResult(c.version, text)
	if err != nil {
		return fail(types.ErrDecodingFailure, "key \"prevResult\": %s", err)
	}
	if c.previous, err = types100.NewResultFromResult(result); err != nil {
		return fail(types.ErrDecodingFailure, "key \"prevResult\": %s", err)
	}
	return nil
}
