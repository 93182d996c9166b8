package diag

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file has the faults that do not show on the path of one first packet.

// noteProxy adds a step if the sender's HTTP clients would take a container's name to a proxy. The outcome is in doubt only at
// the usual ports of HTTP.
func (w *walk) noteProxy(c survey.Client, name string) {
	if c.Proxy == "" || w.protocol != netstate.TCP {
		return
	}
	for exception := range strings.SplitSeq(strings.ToLower(c.NoProxy), ",") {
		exception = strings.TrimSuffix(strings.TrimSpace(exception), fmt.Sprint(":", w.port))
		if exception == "*" || (exception != "" && strings.HasSuffix("."+strings.ToLower(name), "."+strings.TrimLeft(exception, "*."))) {
			return
		}
	}
	what := fmt.Sprintf("it has the variable %s, and no_proxy lacks %q, so its HTTP clients may connect to that proxy instead", c.Proxy, name)
	if slices.Contains([]uint16{80, 443, 8000, 8080, 8443}, w.port) {
		w.doubt(w.place(), what, "add that name to the container's variable no_proxy")
	} else {
		w.step(w.place(), what, "", "")
	}
}

// traceOthers follows the packet to some further addresses of the name, since a client may pick any. It adds a step for each at
// which nothing listens, or the packet is dropped.
func (w *walk) traceOthers(ctx context.Context, q question) {
	const most = 4
	for _, address := range w.others[:min(len(w.others), most)] {
		if w.outcome() != httpapi.OutcomeArrives {
			return
		}
		q.to = address.String()
		other, err := explain(ctx, w.options, q)
		i := slices.IndexFunc(other.Steps, func(s httpapi.Step) bool { return s.Verdict == drop || strings.HasPrefix(s.What, noProcess) })
		if err == nil && i >= 0 {
			w.doubt(other.Steps[i].Where, fmt.Sprintf("the name also has the address %s, which fails: %s", address, other.Steps[i].What), cmp.Or(other.Next, whoHas))
		}
	}
}

// publishedOtherwise ends the trace if a container publishes the packet's port, but for another protocol or address.
func (w *walk) publishedOtherwise() bool {
	for _, sb := range w.records.Sandboxes {
		same := slices.DeleteFunc(w.publishedBy(sb), func(b cnm.PortBinding) bool { return !b.HostPorts().Contains(w.port) })
		if len(same) == 0 || w.hidden(sb.ID) {
			continue
		}
		only := "for " + netstate.Protocol(same[0].Protocol).String()
		if i := slices.IndexFunc(same, func(b cnm.PortBinding) bool { return netstate.Protocol(b.Protocol) == w.protocol }); i >= 0 {
			only = "on " + netip.AddrPortFrom(same[i].HostIP, w.port).String()
		}
		if publisher, _ := w.publishedByRuntime(); publisher == nil {
			w.drop(placeHost, fmt.Sprintf("no process listens on %s, and container %q publishes that port only %s", netip.AddrPortFrom(w.destination, w.port), sb.Called(), only), "",
				fmt.Sprintf("publish the port for %s on that address, or on all", w.protocol))
			return true
		}
	}
	return false
}

// shadowedPorts reports the published ports of containers that another program's NAT rule takes first.
func (x *examination) shadowedPorts(context.Context, engine.Inside) (out []complaint) {
	uplink := x.defaultLink(false)
	for _, c := range x.machine.Chains {
		if !c.NAT || c.Hook != "prerouting" || c.Priority >= dnatPriority || ours(c) || c.Family == "ip6" {
			continue
		}
		for _, sb := range x.records.Sandboxes {
			for _, b := range x.publishedBy(sb) {
				p := survey.Packet{In: cmp.Or(uplink, otherLink), Protocol: netstate.Protocol(b.Protocol), Port: b.HostPort, Destination: x.hostAddress(uplink, false), Local: true}
				if verdict, by := c.Trace(p); verdict == survey.Diverted && (b.HostIP == netip.IPv4Unspecified() || b.HostIP == p.Destination) {
					out = append(out, warn("remove that rule: "+listCommand(c, by),
						"port %d/%s is published for container %q, but %s translates it first", p.Port, p.Protocol, sb.Called(), chainName(c)))
				}
			}
		}
	}
	return out
}

// keepaliveTime is when Linux sends its first TCP keepalive by default. Conntrack keeps an idle connection for five days by default.
const keepaliveTime = 2 * time.Hour

// shortTimeout is a conntrack timeout for idle TCP connections that is shorter than keepaliveTime.
type shortTimeout struct {
	timeout time.Duration
	message string
}

// shortTimeouts returns the short conntrack timeouts of the host and of the given containers.
func shortTimeouts(e *engine.Engine, sandboxes ...*cnm.Sandbox) (out []shortTimeout) {
	const key = "net.netfilter.nf_conntrack_tcp_timeout_established"
	add := func(where, namespace string) {
		if timeout := survey.IdleTimeout(namespace); timeout != 0 && timeout < keepaliveTime {
			const format = "conntrack of %s forgets a TCP connection that is idle for %s (%s), which can break it behind NAT or a VIP"
			out = append(out, shortTimeout{timeout, fmt.Sprintf(format, where, timeout, key)})
		}
	}
	add("the host", e.HostNamespace())
	for _, sb := range sandboxes {
		if sb != nil && sb.NamespacePath() != "" {
			add(fmt.Sprintf("container %q", sb.Called()), sb.NamespacePath())
		}
	}
	return out
}

// checkIdleTimeouts reports the namespaces in which conntrack forgets idle connections early.
func (x *examination) checkIdleTimeouts(_ context.Context, e engine.Inside) (out []complaint) {
	const hasty = 5 * time.Minute // less than tuned routers use
	for _, found := range shortTimeouts(e.Engine, x.records.Sandboxes...) {
		say := inform
		if found.timeout < hasty {
			say = warn
		}
		out = append(out, say("raise that sysctl there, or send keepalives more often", "%s", found.message))
	}
	return out
}

func (w *walk) noteIdleTimeout() {
	if w.arrived && w.protocol == netstate.TCP {
		for _, c := range shortTimeouts(w.options.Engine, w.container) {
			w.step(w.place(), c.message, "", "")
		}
	}
}
