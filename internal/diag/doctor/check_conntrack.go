package doctor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
)

func (x *examination) checkConnections() []complaint {
	used, most := x.Machine.Connections, x.Machine.MaxConnections
	if most == 0 || used < most*8/10 {
		return nil
	}
	level := warn
	if used >= most*95/100 {
		level = wrong
	}
	return []complaint{level(fmt.Sprintf("sysctl -w net.netfilter.nf_conntrack_max=%d", 2*most),
		"the conntrack table has %d of %d entries; new connections are dropped when it is full", used, most)}
}

func (x *examination) checkConnectionLimit() (out []complaint) {
	const unlimited = "one container can fill the conntrack table"
	switch u := x.connectionUse; {
	case errors.Is(u.Err, cnm.Unsupported) && u.Limit == 0:
		return []complaint{warn(`modprobe nft_connlimit and restart the daemon, or set conntracklimit = "off"`, "%s: %v", unlimited, u.Err)}
	case u.Err != nil:
		out = append(out, warn("", "cannot count the connections of containers: %v", u.Err))
	case u.Limit == 0:
		return []complaint{inform("", "there is no connection limit: %s", unlimited)}
	case x.Machine.MaxConnections > 0 && u.Limit > x.Machine.MaxConnections*9/10:
		out = append(out, warn("lower the setting conntracklimit, or raise net.netfilter.nf_conntrack_max",
			"the connection limit is %d, and the conntrack table has room for %d: %s", u.Limit, x.Machine.MaxConnections, unlimited))
	}
	for _, sb := range x.Records.Sandboxes {
		switch c := x.UseOf(x.connectionUse, sb); {
		case c.DroppedWithin(diag.DropsReported):
			out = append(out, warn(diag.FixConnectionLimit, "container %q has reached its limit of %d tracked connections: %d attempts to connect were dropped, the last %s ago",
				sb.Called(), c.Limit, c.Packets, c.Ago.Round(time.Second)))
		case c.Near():
			out = append(out, warn(diag.FixConnectionLimit, "container %q has %d tracked connections; new ones are dropped near its limit of %d", sb.Called(), c.Open, c.Limit))
		}
	}
	return out
}

// checkIdleTimeouts reports the namespaces in which conntrack forgets idle connections early.
func (x *examination) checkIdleTimeouts(_ context.Context, e *engine.Engine) (out []complaint) {
	const hasty = 5 * time.Minute // less than tuned routers use
	for _, found := range diag.ShortTimeouts(e, x.Records.Sandboxes...) {
		say := inform
		if found.Timeout < hasty {
			say = warn
		}
		out = append(out, say("raise that sysctl there, or send keepalives more often", "%s", found.Message))
	}
	return out
}
