package clusterapi

import (
	"fmt"
	"net/netip"
	"runtime"
	"time"

	"github.com/docker/go-units"

	"github.com/docker/libnetwork/internal/netstate"
)

// This file has the replies about containers. They omit the fields of Docker's replies that the cluster does not know.

// summary is an entry of GET /containers/json.
type summary struct {
	ID                   string `json:"Id"`
	Names                []string
	Image, State, Status string
	Created              int64
	Ports                []port
	Labels               map[string]string
	HostConfig           struct{ NetworkMode string }
	NetworkSettings      struct{ Networks map[string]endpoint }
}

type port struct {
	PrivatePort uint16
	Type        string
}

type endpoint struct {
	NetworkID, EndpointID            string
	IPAddress, GlobalIPv6Address     netip.Addr
	IPPrefixLen, GlobalIPv6PrefixLen int
}

// details is the reply to GET /containers/ID/json.
type details struct {
	ID      string `json:"Id"`
	Name    string
	Created time.Time
	State   state
	Config  struct {
		Image        string
		Labels       map[string]string
		ExposedPorts map[string]struct{}
	}
	HostConfig      struct{ NetworkMode string }
	NetworkSettings struct {
		// Ports lists no host ports, because a client on this host would be misled by another host's ports.
		Ports    map[string][]struct{}
		Networks map[string]endpoint
	}
}

type state struct {
	Status          string
	Running, Paused bool
	StartedAt       time.Time
	Health          struct{ Status string } `json:",omitzero"`
}

func (c *container) summary() summary {
	l := c.listing
	out := summary{ID: l.ID, Names: []string{"/" + l.Name}, Image: l.Image, State: c.state, Status: c.status(), Created: l.Created.Unix(), Ports: []port{}, Labels: c.labels}
	out.HostConfig.NetworkMode, out.NetworkSettings.Networks = c.attachments[0].networkName(), c.endpoints()
	for _, p := range l.Exposed {
		out.Ports = append(out.Ports, port{p.Port, netstate.Protocol(p.Protocol).String()})
	}
	return out
}

func (c *container) details() details {
	l := c.listing
	out := details{ID: l.ID, Name: "/" + l.Name, Created: l.Created, State: state{Status: c.state, Running: true, Paused: c.state == statePaused, StartedAt: l.Started}}
	if c.health != healthNone {
		out.State.Health.Status = c.health
	}
	out.Config.Image, out.Config.Labels = l.Image, c.labels
	out.HostConfig.NetworkMode, out.NetworkSettings.Networks = c.attachments[0].networkName(), c.endpoints()
	out.Config.ExposedPorts, out.NetworkSettings.Ports = make(map[string]struct{}), make(map[string][]struct{})
	for _, p := range l.Exposed {
		text := fmt.Sprintf("%d/%s", p.Port, netstate.Protocol(p.Protocol))
		out.Config.ExposedPorts[text], out.NetworkSettings.Ports[text] = struct{}{}, nil
	}
	return out
}

func (c *container) endpoints() map[string]endpoint {
	out := make(map[string]endpoint)
	for _, a := range c.attachments {
		n, four, six := network{a.network, a.networkName()}, a.prefix(true), a.prefix(false)
		out[n.name] = endpoint{n.id(), a.ID, four.Addr(), six.Addr(), max(0, four.Bits()), max(0, six.Bits())}
	}
	return out
}

// status returns the column STATUS of docker ps.
func (c *container) status() string {
	out := "Up " + units.HumanDuration(time.Since(c.listing.Started))
	switch {
	case c.state == statePaused:
		return out + " (Paused)"
	case c.health == healthNone:
		return out
	case c.health == healthStarting:
		return out + " (health: starting)"
	}
	return out + " (" + c.health + ")"
}

// version is the reply to GET /version.
type version struct {
	Platform                                    struct{ Name string }
	APIVersion                                  string `json:"ApiVersion"`
	Version, MinAPIVersion, GoVersion, Os, Arch string
}

func describeVersion(daemon string) version {
	out := version{APIVersion: apiVersion, Version: daemon, MinAPIVersion: fmt.Sprint("1.", oldestMinor), GoVersion: runtime.Version(), Os: runtime.GOOS, Arch: runtime.GOARCH}
	out.Platform.Name = "dnet (read-only)"
	return out
}
