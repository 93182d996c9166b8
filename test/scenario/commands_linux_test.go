package scenario

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/test/scenario/model"
)

// do carries out a step. The lab's world is already the one after it.
func (l *lab) do(step model.Step, before *model.World) error {
	switch s := step.(type) {
	case model.Network:
		command := []string{"network", "create", s.Name, fmt.Sprint("--internal=", s.Internal), fmt.Sprint("--ipv6=", s.IPv6)}
		if s.Overlay {
			command = append(command, "--driver=overlay", fmt.Sprint("--encrypt=", s.Encrypted), fmt.Sprint("--host-access=", s.HostAccess))
		}
		if s.OneInterface {
			command = append(command, "--opt=one_interface=true")
		}
		return l.host(s.Host).dnet(command...)
	case model.Service:
		return l.host(s.Host).dnet(slices.Concat([]string{"service", "create", s.Name + "." + s.Network}, flags("--publish", servicePorts(s)...))...)
	case model.Policy:
		if s.Egress {
			return l.createEgress(s)
		}
		command := slices.Concat([]string{"policy", "create", s.Name + "." + s.Network}, flags("--from", sources(s)...), flags("--port", s.Ports...))
		if s.App != "" {
			command = append(command, "--to", "app="+s.App)
		}
		return l.host(s.Host).dnet(command...)
	case model.Endpoint:
		return l.connect(s)
	case model.Start:
		return l.startContainer(s.Container)
	case model.Apply:
		return l.apply(s)
	case model.Remove:
		return l.remove(s.Step)
	case model.Recreate:
		return l.recreate(l.world.Container(s.Container))
	case model.Flood:
		return l.flood(l.world.Container(s.Container))
	}
	return l.event(step, before)
}

func flags(name string, values ...string) (out []string) {
	for _, value := range values {
		if value != "" {
			out = append(out, name, value)
		}
	}
	return out
}

func ports(host int) []string {
	if host == 0 {
		return nil
	}
	return []string{fmt.Sprint(host, ":80"), fmt.Sprint(host, ":80/udp")}
}

func servicePorts(s model.Service) []string {
	if !s.Range {
		return ports(s.Port)
	}
	text := fmt.Sprintf("%d-%d:79-%d", s.Port-1, s.Port+model.RangeLength-2, 79+model.RangeLength-1)
	return []string{text, text + "/udp"}
}

func sources(p model.Policy) (out []string) {
	if len(p.From) == 0 {
		return []string{"none"}
	}
	for _, from := range p.From {
		if ranges[from] == nil {
			out = append(out, from)
		}
		out = append(out, ranges[from]...)
	}
	return out
}

func (l *lab) connect(e model.Endpoint) error {
	command := []string{"network", "connect", e.Network, e.Container, "--label", "app=" + e.App}
	return l.host(l.world.Container(e.Container).Host).dnet(slices.Concat(command, flags("--alias", e.Alias()), flags("--service", e.Service), flags("--publish", ports(e.Port)...))...)
}

// startContainer starts the server last, as a runtime does.
func (l *lab) startContainer(c model.Container) error {
	if c.Runtime != model.NoRuntime {
		return l.runContainer(c)
	}
	h := l.host(c.Host)
	if err := h.dnet(append([]string{"container", "create", c.Name, "--hostname", c.Hostname()}, flags("--publish", ports(c.Port)...)...)...); err != nil {
		return err
	}
	for _, e := range l.world.EndpointsOf(c.Name) {
		if err := l.connect(e); err != nil {
			return err
		}
	}
	sandbox, err := h.api.Sandbox(l.ctx, c.Name)
	if err != nil {
		return err
	}
	return l.serveContainer(c, sandbox.Key, sandbox.HostsPath, sandbox.ResolvConfPath)
}

func (l *lab) remove(step model.Step) error {
	switch s := step.(type) {
	case model.Network:
		return l.host(s.Host).dnet("network", "rm", s.Name)
	case model.Service:
		return l.host(s.Host).dnet("service", "rm", s.Name+"."+s.Network)
	case model.Policy:
		return l.host(s.Host).dnet("policy", "rm", s.Name+"."+s.Network)
	case model.Endpoint:
		return l.host(l.world.Container(s.Container).Host).dnet("network", "disconnect", s.Network, s.Container)
	case model.Start:
		l.closeSockets(func(source model.Source) bool { return source.Container == s.Name })
		return l.removeContainer(s.Container)
	case model.Apply:
		return l.apply(model.Apply{File: s.File, Host: s.Host})
	}
	return fmt.Errorf("cannot remove %T", step)
}

type object map[string]any

// at returns the object below some keys, and creates it if necessary.
func (o object) at(keys ...string) object {
	for _, key := range keys {
		if o[key] == nil {
			o[key] = object{}
		}
		o = o[key].(object)
	}
	return o
}

func (o object) list(key string, values []string) {
	if len(values) > 0 {
		o[key] = values
	}
}

func (l *lab) apply(a model.Apply) error {
	file := object{"networks": object{}}
	for _, step := range a.Objects {
		switch s := step.(type) {
		case model.Network:
			n := file.at("networks", s.Name)
			n["internal"], n["enable_ipv6"] = s.Internal, s.IPv6
			if s.Overlay {
				n["driver"], n.at("driver_opts")["encrypted"] = "overlay", fmt.Sprint(s.Encrypted)
				n["host_access"] = s.HostAccess
			}
			if s.OneInterface {
				n.at("driver_opts")["one_interface"] = "true"
			}
		case model.Service:
			file.at("services", s.Name)["network"] = s.Network
			file.at("services", s.Name).list("ports", servicePorts(s))
		case model.Policy:
			p := file.at("networks", s.Network, "policies", s.Name)
			if s.Egress {
				declareEgress(p.at("egress"), s)
				break
			}
			p.list("from", sources(s))
			p.list("ports", s.Ports)
			if s.App != "" {
				p.at("to")["app"] = s.App
			}
		case model.Endpoint:
			e := file.at("containers", s.Container, "networks", s.Network)
			e.at("labels")["app"] = s.App
			e.list("aliases", strings.Fields(s.Alias()))
			e.list("ports", ports(s.Port))
			if s.Service != "" {
				e["service"] = s.Service
			}
		}
	}
	text, err := json.Marshal(file)
	if err != nil {
		return err
	}
	l.note("h%d$ echo '%s' >%s.json", a.Host, text, a.File)
	if err := os.WriteFile(filepath.Join(l.dir, a.File+".json"), text, 0o600); err != nil {
		return err
	}
	return l.host(a.Host).dnet("apply", "-f", a.File+".json")
}
