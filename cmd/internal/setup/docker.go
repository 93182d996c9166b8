package setup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
)

// Options configures a setup command.
type Options struct {
	// Root is the directory that setup treats as the file system root. It is prepended to the paths of the files that
	// setup edits.
	Root string
	Undo bool
	// Config is the path of dnetd's configuration file, relative to the Root directory.
	Config string
	// DNS is the address of dnetd's DNS server, which setup configures as the name server of all Docker containers. If
	// DNS is unset, setup uses docker0's address for Docker before version 28, and sets no name server for later
	// versions.
	DNS netip.Addr
	// NoDNS removes dnetd's DNS server from Docker's settings. When it is set, setup makes no other change.
	NoDNS bool
	// SocketGroup, unless empty, is written to dnetd's setting socketgroup.
	SocketGroup string
	// SetDockerAPI, unless empty, is written to dnetd's setting dockerapi. It is "true" or "workers".
	SetDockerAPI string
	// DockerSocket is the path of Docker's API socket.
	DockerSocket string
}

// live reports whether setup operates on the running system, that is, whether o.Root is empty or "/".
func (o Options) live() bool { return filepath.Clean(cmp.Or(o.Root, "/")) == filepath.Clean("/") }

// usersDNS is a comment line that setup writes to dnetd's configuration file. It records that the user, and not setup,
// configured Docker to use dnetd's DNS server. If the line is present, undoing the setup keeps the "dns" entry in
// Docker's daemon.json.
const usersDNS = "# Docker was set to use this DNS address before " + marker

// dockerSetup builds the plan for dnet setup docker.
type dockerSetup struct {
	*Plan
	Options
	dockerd dockerd
	host    host
	// legacy is true if dnetd uses iptables-legacy.
	legacy bool
	// settings holds the content of Docker's daemon.json.
	settings daemonJSON
	// servers is the "dns" entry of daemon.json.
	servers []string
	// dnsAddress is the IP address of dnetd's DNS server, or empty if none is configured.
	dnsAddress string
	// formerDNS is the DNS address that this plan replaces, or empty.
	formerDNS string
	// userSetDNS is true if the user, and not setup, configured Docker to use the dnet daemon's DNS server.
	userSetDNS bool
}

// Docker returns the plan for "dnet setup docker". The plan makes dnetd serve the Docker plugin, and makes Docker
// accept traffic to published services. It also makes dnetd the DNS server of all containers, if Docker is older than
// version 28 or if o.DNS is set.
func Docker(ctx context.Context, o Options) (*Plan, error) {
	return planDocker(o, findDockerd(ctx, o), findHost(o))
}

func planDocker(o Options, d dockerd, h host) (*Plan, error) {
	s := &dockerSetup{Plan: &Plan{ActivatesEarlierChanges: true}, Options: o, dockerd: d, host: h}
	settingsPath := filepath.Join(o.Root, d.configFile())
	configPath := filepath.Join(o.Root, o.Config)

	// The edits to Docker's daemon.json and to dnetd's configuration file each depend on the other file's content. So
	// read daemon.json first, then edit dnetd's file, and edit daemon.json last.
	readSettings := func(text string) (string, error) { return text, s.read(text) }
	if err := s.edit(settingsPath, readSettings); err != nil {
		return nil, err
	}
	if err := s.edit(configPath, s.editConfig); err != nil {
		return nil, err
	}
	if err := s.edit(settingsPath, s.editSettings); err != nil {
		return nil, err
	}

	// An earlier setup without --restart may have made a change that a program has not loaded yet.
	restartDaemon := s.changesFile(configPath) || changedSince(configPath, h.daemonStarted)
	restartDocker := s.changesFile(settingsPath)
	if !restartDocker && s.mayHaveEditedSettings() && changedSince(settingsPath, d.started) {
		restartDocker = true
		s.note("%s has changed since Docker started, which needs a restart to read it", settingsPath)
	}

	lacksModules, err := s.loadModules()
	if err != nil {
		return nil, err
	}

	if !o.NoDNS && (restartDaemon || lacksModules) {
		s.Activate = append(s.Activate, []string{"systemctl", "try-restart", "dnet.service"})
	}
	if restartDocker {
		s.Activate = append(s.Activate, []string{"systemctl", "try-restart", "docker.service"})
	}
	return s.Plan, nil
}

// mayHaveEditedSettings reports whether daemon.json looks as if an earlier run had made the edit that this one asks
// for. Only then is a change since Docker's start a reason to restart Docker; other changes are the user's own.
func (s *dockerSetup) mayHaveEditedSettings() bool {
	// --no-dns removes the DNS server from daemon.json, but keeps it in dnetd's file.
	followsNoDNS := s.dnsAddress != "" && len(s.servers) == 0
	if s.NoDNS {
		return followsNoDNS
	}
	if s.Undo {
		// An earlier --undo leaves no trace in either file, so assume one if nothing is left to remove.
		return followsNoDNS || len(s.Changes) == 0
	}

	// A normal run adds dnetd as the DNS server, or the firewall mark that Docker's nftables backend must accept.
	return s.usesDaemon() || (s.settings[markOption] != nil && s.usesNFTables())
}

func (s *dockerSetup) read(text string) (err error) {
	if s.settings, err = parseDaemonJSON(text); err != nil {
		return err
	}
	s.servers, err = setting[[]string](s.settings, "dns")
	return err
}

func (s *dockerSetup) wantsDNS() bool { return s.DNS.IsValid() || !s.dockerd.current }

// usesDaemon reports whether Docker's daemon.json lists dnetd as the only DNS server.
func (s *dockerSetup) usesDaemon() bool { return slices.Equal(s.servers, []string{s.dnsAddress}) }

// editConfig returns the text of dnetd's configuration file with the settings that Docker needs, or for Undo without
// them. It also records the file's DNS, Docker API and firewall settings in s, for the later steps of the plan.
func (s *dockerSetup) editConfig(text string) (string, error) {
	table, err := readTable(text)
	if err != nil {
		return "", err
	}
	s.dnsAddress = table.value("dns")
	s.userSetDNS = slices.Contains(table.lines, usersDNS)
	s.DockerAPI = table.value("dockerapi")

	if s.Undo {
		return table.withoutOurs(), nil
	}
	if s.NoDNS {
		return text, nil // --no-dns edits only daemon.json
	}

	contradictsFlag := s.dnsAddress != "" && s.DNS.IsValid() && s.dnsAddress != s.DNS.String()
	if table.ours("dns") && s.dnsAddressMoved() { // an earlier setup wrote an address that is now stale
		s.formerDNS = s.dnsAddress
		s.dnsAddress = ""
		table.remove("dns")
	} else if contradictsFlag {
		return "", fmt.Errorf("dns is already %q; change it there, or omit --dns", s.dnsAddress)
	}

	if name := table.value("plugin"); name != "" && name != "dnet" {
		s.note("the plugin is called %q: use that as the driver", name)
	}
	if err := table.add("plugin", "dnet"); err != nil { // add keeps an existing value
		return "", err
	}
	if err := s.addSocketGroup(table); err != nil {
		return "", err
	}
	if err := s.addDockerAPI(table); err != nil {
		return "", err
	}
	s.legacy = s.usesLegacy(table)

	replacesDNS := s.formerDNS != ""
	lacksDNS := s.dnsAddress == "" && s.wantsDNS()
	if replacesDNS || lacksDNS {
		if err := s.addDNS(table); err != nil {
			return "", err
		}
	}

	_, err = readTable(table.String()) // the edited file must still parse
	return table.String(), err
}

func (s *dockerSetup) addSocketGroup(table *table) error {
	if s.SocketGroup == "" {
		return nil
	}
	if has := table.value("socketgroup"); has != "" && has != s.SocketGroup {
		return fmt.Errorf("socketgroup is already %q; change it there, or omit --socket-group", has)
	}
	if _, err := strconv.ParseUint(s.SocketGroup, 10, 31); err != nil && s.live() {
		if _, err := user.LookupGroup(s.SocketGroup); err != nil { // the daemon would not start
			return fmt.Errorf("socketgroup: there is no group %q; create it with groupadd", s.SocketGroup)
		}
	}
	return table.add("socketgroup", s.SocketGroup)
}

// addDockerAPI writes the value of --docker-api, if given, to the table. It refuses to replace a different value.
func (s *dockerSetup) addDockerAPI(table *table) error {
	if s.SetDockerAPI == "" {
		return nil
	}
	if s.DockerAPI != "" && s.DockerAPI != s.SetDockerAPI {
		return fmt.Errorf("dockerapi is already %q; change it there, or omit --docker-api", s.DockerAPI)
	}
	return table.add("dockerapi", s.SetDockerAPI)
}

// addDNS chooses the address of dnetd's DNS server, from --dns or else docker0, and writes it to the table and to
// s.dnsAddress.
func (s *dockerSetup) addDNS(table *table) error {
	address := cmp.Or(s.DNS, s.bridgeAddress())
	if !address.IsPrivate() {
		return errors.New("dns: docker0 has no private IPv4 address; start Docker first, or give a private address of this host with --dns")
	}
	if s.live() && portTaken(address) && !daemonServes(s.Options, address) {
		return fmt.Errorf("dns: another program uses port 53 of %s, such as a resolver or a container that publishes it; "+
			"bind that to other addresses, give another address with --dns, or use Docker 28 or later, which needs none", address)
	}

	s.dnsAddress = address.String()
	if err := table.add("dns", s.dnsAddress); err != nil {
		return err
	}

	// If daemon.json has the address before setup has ever configured one, the user wrote it. Record that once, so that
	// --undo keeps it.
	if s.formerDNS == "" && !s.userSetDNS && s.usesDaemon() {
		s.userSetDNS = true
		table.insert(usersDNS)
	}
	return nil
}

// bridgeAddress returns the IPv4 address that docker0 will have after Docker's next start, or zero if that is unknown. If
// docker0 has several addresses, it prefers a private one.
func (s *dockerSetup) bridgeAddress() netip.Addr {
	text, _ := setting[string](s.settings, "bip") // Docker itself reports a bad value
	if bip, err := netip.ParsePrefix(text); err == nil {
		return bip.Addr()
	}
	if i := slices.IndexFunc(s.host.bridge, netip.Addr.IsPrivate); i >= 0 {
		return s.host.bridge[i]
	}
	return cmp.Or(s.host.bridge...)
}

// dnsAddressMoved reports whether the configured DNS address must be replaced, and a replacement is known. An address
// must be replaced if the host no longer has it, or will lose it when Docker restarts with a new "bip".
func (s *dockerSetup) dnsAddressMoved() bool {
	configured, err := netip.ParseAddr(s.dnsAddress)
	// host.addresses has only IPv4 addresses, and is empty if setup works on another root directory.
	canCheck := err == nil && configured.Is4() && len(s.host.addresses) > 0
	if !canCheck {
		return false
	}

	nextBridgeAddress := s.bridgeAddress()
	replacement := cmp.Or(s.DNS, nextBridgeAddress)
	if !replacement.IsValid() || replacement == configured {
		return false
	}

	lostAlready := !slices.Contains(s.host.addresses, configured)
	isOnBridge := slices.Contains(s.host.bridge, configured)
	bridgeWillMove := !slices.Contains(s.host.bridge, nextBridgeAddress)
	return lostAlready || (isOnBridge && bridgeWillMove)
}

// renewDNS replaces the old DNS address in Docker's settings. It leaves the address alone if the user wrote it, rather than
// setup.
func (s *dockerSetup) renewDNS() (changed bool) {
	if s.formerDNS == "" { // the address has not moved
		return false
	}

	i := slices.Index(s.servers, s.formerDNS)
	if i < 0 || s.userSetDNS {
		s.note("the daemon's DNS server moves from %s to %s; change that wherever you have set it", s.formerDNS, s.dnsAddress)
		return false
	}

	s.servers[i] = s.dnsAddress
	s.settings["dns"], _ = json.Marshal(s.servers) // encoding strings cannot fail
	return true
}

func (s *dockerSetup) editSettings(text string) (string, error) {
	renewed := s.renewDNS()
	changed := s.setDNS() || renewed
	if !s.NoDNS {
		markChanged, err := s.setMark()
		changed = changed || markChanged
		if err != nil {
			return text, err
		}
	}
	if !changed {
		return text, nil
	}
	return s.settings.text()
}

// setDNS makes dnetd the DNS server in Docker's settings if that is wanted, or removes it for Undo and NoDNS. It keeps
// the servers that the user has chosen. It sets s.ServesDNS if dnetd is wanted and containers will ask it.
func (s *dockerSetup) setDNS() (changed bool) {
	addedBySetup := s.usesDaemon() && !s.userSetDNS
	if s.Undo || s.NoDNS {
		if addedBySetup {
			delete(s.settings, "dns")
			s.note("Docker's containers ask the daemon at %s until Docker restarts", s.dnsAddress)
		}
		return addedBySetup
	}
	if !s.wantsDNS() {
		if addedBySetup {
			s.note("this Docker does not need the daemon as the DNS server of all containers, which lose DNS while it is stopped; " +
				"to remove that setting, run: dnet setup docker --no-dns --restart")
		}
		return false
	}

	// Docker refuses to start if an option is set both by flag and in daemon.json.
	flag := dockerapi.FlagValue(s.dockerd.arguments, "dns")
	hasNoServers := len(s.servers) == 0 && flag == ""
	asksDaemonFirst := flag == s.dnsAddress || (len(s.servers) > 0 && s.servers[0] == s.dnsAddress)
	if hasNoServers {
		s.settings["dns"] = fmt.Appendf(nil, "[%q]", s.dnsAddress)
		changed = true
	} else if !asksDaemonFirst {
		s.note("Docker has its own DNS servers, which are kept: give containers on dnet networks --dns %s", s.dnsAddress)
		return false
	}

	// Containers will ask dnetd, because of the new entry, an existing one, or dockerd's flag --dns.
	if len(s.dockerd.detached) > 0 {
		s.note("containers on the macvlan or ipvlan networks %s cannot reach %s, and need their own --dns", strings.Join(s.dockerd.detached, ", "), s.dnsAddress)
	}
	s.ServesDNS = true
	if changed {
		s.note("all of Docker's containers will ask %s; if this host has a firewall, open port 53 for them with: dnet doctor --fix", s.dnsAddress)
		s.note(`an nftables input chain of your own needs this rule for each of docker0, docker_gwbridge and br-*: iifname "docker0" meta l4proto { tcp, udp } th dport 53 accept`)
	}
	return changed
}
