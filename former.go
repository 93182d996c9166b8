package libnetwork

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/netlabel"
)

// Key prefixes of the network records that Docker's libnetwork (2017 to 2021) wrote to the store file that this library
// now uses. Each key is a prefix followed by the network ID.
const (
	formerNetworks = "docker/network/v1.0/network/"
	formerBridges  = "docker/network/v1.0/bridge/"
	// keyTaken is the prefix of the keys that mark a legacy network as migrated, by ID.
	keyTaken = "former/"
	// takenVersion is the format version of the stored value that marks a legacy network as migrated. Earlier releases
	// stored an empty value.
	takenVersion = 1
	// formerHeader is the size in bytes of the counter that precedes the JSON in a legacy value.
	formerHeader = 8
)

// formerNetwork is a network record as stored by the legacy libnetwork.
type formerNetwork struct {
	ID, Name, NetworkType  string
	Created                time.Time
	EnableIPv6, PostIPv6   bool
	Internal, Attachable   bool
	ConfigOnly             bool
	ConfigFrom             string
	InDelete               bool
	Scope                  string
	Generic                map[string]any
	Labels                 map[string]string
	IpamType               string
	IpamOptions            map[string]string
	IpamV4Config           quoted[[]IpamConf]
	IpamV6Config           quoted[[]IpamConf]
	IpamV4Info, IpamV6Info quoted[[]formerSubnet]

	// bridge is the name of the bridge that the legacy library created for the network; empty if none.
	bridge string
}

// formerSubnet is a subnet allocated to a network by the legacy libnetwork.
type formerSubnet struct {
	IPAMData quoted[struct{ Pool, Gateway netip.Prefix }]
}

// quoted is a value of type T that is stored as JSON inside a JSON string, as the legacy libnetwork did.
type quoted[T any] struct{ is T }

// UnmarshalJSON implements json.Unmarshaler.
func (q *quoted[T]) UnmarshalJSON(text []byte) error {
	var inner string
	if err := json.Unmarshal(text, &inner); err != nil || inner == "" {
		return err
	}
	return json.Unmarshal([]byte(inner), &q.is)
}

// takeOver migrates the networks that the legacy libnetwork (2017 to 2021) recorded in the same store. It re-creates
// each network that has not been migrated yet, and leaves the legacy records unchanged. A failure is logged, and the
// migration is retried the next time a controller starts.
func (c *controller) takeOver(ctx context.Context) {
	found, err := c.former(ctx)
	if err != nil {
		slog.ErrorContext(ctx, "cannot read the networks of the previous libnetwork; re-create them", "error", err)
	}
	for _, n := range found {
		if err := c.takeOverNetwork(ctx, n); err != nil {
			slog.ErrorContext(ctx, "cannot migrate a network of the previous libnetwork; re-create it", "network", n.Name, "error", err)
			continue
		}
		slog.InfoContext(ctx, "migrated a network of the previous libnetwork", "network", n.Name, "id", n.ID)
	}
}

// former returns the legacy networks that still need migrating, config-only networks first.
func (c *controller) former(ctx context.Context) (found []*formerNetwork, err error) {
	var errs []error
	err = c.Store.View(ctx, func(tx cnm.Tx) error {
		found, errs = nil, nil
		entries, err := tx.List(formerNetworks)
		if err != nil {
			return err
		}
		for _, entry := range entries {
			id := strings.Trim(strings.TrimPrefix(entry.Key, formerNetworks), "/")
			if id == "" {
				continue
			}
			if value, err := tx.Get(keyTaken + id); err == nil {
				errs = append(errs, cnm.Wrap(fmt.Sprintf("record %q", keyTaken+id), checkTaken(value)))
				continue
			}
			n := new(formerNetwork)
			if err := decodeFormer(entry.Value, n); err != nil {
				errs = append(errs, fmt.Errorf("record of network %q: %w", id, err))
				continue
			}
			// Skip networks that were being deleted, and swarm networks, which the swarm managers supply. Also skip the
			// default network if no containers are running, because Docker then re-creates it.
			ofSwarm := n.Scope != "" && n.Scope != string(cnm.Local)
			if n.InDelete || ofSwarm || (n.isDefault() && !c.adopting()) {
				continue
			}
			if value, err := tx.Get(formerBridges + id + "/"); err == nil {
				n.bridge = formerBridge(value)
			}
			found = append(found, n)
		}
		return nil
	})
	slices.SortStableFunc(found, func(a, b *formerNetwork) int {
		if a.ConfigOnly != b.ConfigOnly {
			return map[bool]int{true: -1, false: 1}[a.ConfigOnly]
		}
		return a.Created.Compare(b.Created)
	})
	return found, errors.Join(append(errs, err)...)
}

// adopting reports whether Docker passed in containers that were already running before this controller started. Such
// containers may still be attached to bridges that the legacy libnetwork created.
func (c *controller) adopting() bool { return len(c.Config().ActiveSandboxes) > 0 }

// isDefault reports whether n is Docker's default bridge network.
func (n *formerNetwork) isDefault() bool {
	options, _ := n.Generic[netlabel.GenericData].(map[string]any)
	return options[netlabel.BridgeDefault] == "true"
}

func decodeFormer(value []byte, into any) error {
	if len(value) < formerHeader {
		return errors.New("it is too short")
	}
	return json.Unmarshal(value[formerHeader:], into)
}

// formerBridge returns the bridge name from a record of the legacy bridge driver, if the driver itself created that
// bridge. Otherwise it returns "".
func formerBridge(value []byte) string {
	const byDriver = 1
	var record struct {
		BridgeName         string
		BridgeIfaceCreator int
	}
	if err := decodeFormer(value, &record); err != nil || record.BridgeIfaceCreator != byDriver {
		return ""
	}
	return record.BridgeName
}

func (c *controller) takeOverNetwork(ctx context.Context, n *formerNetwork) error {
	if c.View().NetworkByName(n.Name) == nil {
		options := n.options()
		if c.adopting() && n.bridge != "" {
			options = append(options, NetworkOptionDriverOpts(map[string]string{netlabel.BridgeName: n.bridge}))
		} else if n.bridge != "" {
			if err := kernel.RemoveBridge(ctx, c.Config().Daemon.HostNamespace, n.bridge); err != nil {
				return err
			}
		}
		if _, err := c.NewNetworkContext(ctx, n.NetworkType, n.Name, n.ID, options...); err != nil {
			return err
		}
	}
	value, err := json.Marshal(taken{Version: takenVersion})
	if err != nil {
		return err
	}
	return c.Store.Update(ctx, func(tx cnm.Tx) error { return tx.Put(keyTaken+n.ID, value) })
}

// taken is the stored value that marks a legacy network as migrated.
type taken struct {
	Version int `json:"version"`
}

// checkTaken validates the stored marker that says a network has been migrated. It returns an error if this release
// cannot read the marker. A network with an unreadable marker still counts as migrated.
func checkTaken(value []byte) error {
	if len(value) == 0 {
		return nil
	}
	var mark taken
	if err := json.Unmarshal(value, &mark); err != nil {
		return err
	}
	return cnm.CheckVersion(mark.Version, takenVersion)
}

// options returns the options that re-create the legacy network with the same subnets.
func (n *formerNetwork) options() []NetworkOption {
	options := []NetworkOption{NetworkOptionLabels(n.Labels), NetworkOptionAttachable(n.Attachable)}
	if n.Internal {
		options = append(options, NetworkOptionInternalNetwork())
	}
	// The migrated network must keep its previous subnet. A network that inherits its settings from a config-only
	// network (ConfigFrom) cannot request a subnet of its own. So keep ConfigFrom only if the inherited settings
	// specify an IPv4 subnet. Otherwise the code below copies the settings into the migrated network.
	if n.ConfigFrom != "" && slices.ContainsFunc(n.IpamV4Config.is, func(conf IpamConf) bool { return conf.PreferredPool != "" }) {
		return append(options, NetworkOptionConfigFrom(n.ConfigFrom))
	}
	if n.ConfigOnly {
		options = append(options, NetworkOptionConfigOnly())
	}
	if generic := n.Generic[netlabel.GenericData]; generic != nil {
		options = append(options, NetworkOptionGeneric(map[string]any{netlabel.GenericData: generic}))
	}
	return append(options, NetworkOptionEnableIPv6(n.EnableIPv6), NetworkOptionDeferIPv6Alloc(n.PostIPv6),
		NetworkOptionIpam(cmp.Or(n.IpamType, "default"), "", formerPools(n.IpamV4Config.is, n.IpamV4Info.is), formerPools(n.IpamV6Config.is, n.IpamV6Info.is), n.IpamOptions))
}

// formerPools returns the pool requests that re-create a legacy network with the same subnets. It starts from the
// user's original requests, and fills in the subnets and gateways that were allocated for them.
func formerPools(asked []IpamConf, given []formerSubnet) []*IpamConf {
	var out []*IpamConf
	for i := range max(len(asked), len(given)) {
		conf := new(IpamConf)
		if i < len(asked) {
			*conf = asked[i]
		}
		if i < len(given) {
			data := given[i].IPAMData.is
			// Request the old gateway address explicitly. Skip the request if IPAM would choose that address anyway:
			// the user specified the subnet without an address range, and the gateway is the subnet's first address.
			if gateway := data.Gateway.Addr(); data.Gateway.IsValid() && (conf.PreferredPool == "" || conf.SubPool != "" || gateway != data.Pool.Addr().Next()) {
				conf.Gateway = gateway.String()
			}
			conf.PreferredPool = data.Pool.String()
		}
		out = append(out, conf)
	}
	return out
}
