package setup

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
)

// Options say what to set up.
type Options struct {
	// Root is the directory that stands for "/".
	Root string
	Undo bool
	// Config is the path of the daemon's configuration, below Root.
	Config string
	// DNS is where Docker's containers reach the daemon's DNS server; zero chooses the address of docker0.
	DNS netip.Addr
}

// Docker has the daemon serve the plugin and DNS, Docker's containers use that DNS server, and Docker accept published services.
func Docker(o Options) (*Plan, error) {
	p := &Plan{Activate: [][]string{{"systemctl", "try-restart", "dnet.service"}, {"systemctl", "try-restart", "docker.service"}}}
	dns := ""
	err := p.edit(filepath.Join(o.Root, o.Config), func(text string) (string, error) {
		table, err := readTable(text)
		if err != nil {
			return "", err
		}
		if dns = table.value("dns"); o.Undo {
			return table.withoutOurs(), nil
		}
		switch {
		case dns != "" && o.DNS.IsValid() && dns != o.DNS.String():
			return "", fmt.Errorf("dns is already %q; change it there, or omit --dns", dns)
		case dns == "":
			address := cmp.Or(o.DNS, bridgeAddress())
			if !address.IsValid() {
				return "", errors.New("dns: docker0 has no private IPv4 address; start Docker first, or give a private address of this host with --dns")
			}
			dns = address.String()
		}
		if name := table.value("plugin"); name != "" && name != "dnet" {
			p.note("the plugin is called %q: use that as the driver", name)
		}
		err = errors.Join(table.add("plugin", "dnet"), table.add("dns", dns))
		return strings.Join(table.lines, "\n"), err
	})
	if err != nil {
		return nil, err
	}
	return p, p.edit(filepath.Join(o.Root, "/etc/docker/daemon.json"), func(text string) (string, error) { return p.daemonJSON(text, dns, o) })
}

func bridgeAddress() netip.Addr {
	link, err := net.InterfaceByName("docker0")
	if err != nil {
		return netip.Addr{}
	}
	addresses, _ := link.Addrs() // without them the user is asked
	for _, a := range addresses {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil && prefix.Addr().Is4() && prefix.Addr().IsPrivate() {
			return prefix.Addr()
		}
	}
	return netip.Addr{}
}

func (p *Plan) daemonJSON(text, dns string, o Options) (string, error) {
	var settings map[string]json.RawMessage
	if err := json.Unmarshal([]byte(cmp.Or(strings.TrimSpace(text), "{}")), &settings); err != nil || settings == nil {
		return "", errors.Join(errors.New("is not a JSON object"), err)
	}
	dnsChanged, dnsErr := p.setDNS(settings, dns, o.Undo)
	markChanged, markErr := p.setMark(settings, o)
	if err := errors.Join(dnsErr, markErr); err != nil || !dnsChanged && !markChanged {
		return text, err
	}
	if len(settings) == 0 {
		return "", nil
	}
	var out strings.Builder
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	err := encoder.Encode(settings)
	return out.String(), err
}

func (p *Plan) setDNS(settings map[string]json.RawMessage, dns string, undo bool) (changed bool, err error) {
	var servers []string
	if raw := settings["dns"]; raw != nil {
		if err := json.Unmarshal(raw, &servers); err != nil {
			return false, fmt.Errorf("dns: %w", err)
		}
	}
	switch {
	case undo && slices.Equal(servers, []string{dns}):
		delete(settings, "dns")
		return true, nil
	case !undo && len(servers) == 0:
		settings["dns"] = fmt.Appendf(nil, "[%q]", dns)
		return true, nil
	case !undo && servers[0] != dns:
		p.note("Docker has its own DNS servers, which are kept: give containers on dnet networks --dns %s", dns)
	}
	return false, nil
}
