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

// The libraries of 2017 to 2021 have their networks in the same file, under these keys, with the id behind them.
const (
	formerNetworks = "docker/network/v1.0/network/"
	formerBridges  = "docker/network/v1.0/bridge/"
	// keyTaken starts the keys that say which of them are taken over, by id.
	keyTaken = "former/"
	// takenVersion is the format of their values. Earlier releases wrote an empty value.
	takenVersion = 1
	// formerHeader is how many bytes of a value, a counter, come before its JSON.
	formerHeader = 8
)

// formerNetwork is the record of a network as those libraries write it.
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

	// bridge is the link that the library made for the network; empty if there is none.
	bridge string
}

// formerSubnet is what a network was given.
type formerSubnet struct {
	IPAMData quoted[struct{ Pool, Gateway netip.Prefix }]
}

// quoted is a value whose JSON is in a string.
type quoted[T any] struct{ is T }

// UnmarshalJSON implements json.Unmarshaler.
func (q *quoted[T]) UnmarshalJSON(text []byte) error {
	var inner string
	if err := json.Unmarshal(text, &inner); err != nil || inner == "" {
		return err
	}
	return json.Unmarshal([]byte(inner), &q.is)
}

// takeOver makes the networks anew that a library of 2017 to 2021 has recorded in the same store, each of them once. Its records
// stay as they are. What goes wrong with a network is logged, and tried again by the next controller.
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

// former returns the networks that are to be taken over, those that others have settings from first.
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
			// Networks of a swarm come from its managers, and the default one is made anew by an engine that starts without containers.
			if n.InDelete || n.Scope != "" && n.Scope != string(cnm.Local) || n.isDefault() && !c.adopting() {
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

// adopting reports whether containers run that an engine has started before, perhaps with the library of before. Their links need
// the bridges.
func (c *controller) adopting() bool { return len(c.Config().ActiveSandboxes) > 0 }

// isDefault reports whether it is the network of containers that name none.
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

// formerBridge returns the name of the link in a record of the bridge driver, if the driver made it.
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

// taken marks a network as taken over.
type taken struct {
	Version int `json:"version"`
}

// checkTaken reports a mark that this release cannot read. Its network is not taken over again.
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

// options returns what makes the network again, with the subnets that it had.
func (n *formerNetwork) options() []NetworkOption {
	options := []NetworkOption{NetworkOptionLabels(n.Labels), NetworkOptionAttachable(n.Attachable)}
	if n.Internal {
		options = append(options, NetworkOptionInternalNetwork())
	}
	// A network has no settings of its own if it has those of another. If that one leaves the subnet open, this one keeps its own.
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

// formerPools asks for the subnets that a network was given, with what it had asked for.
func formerPools(asked []IpamConf, given []formerSubnet) []*IpamConf {
	var out []*IpamConf
	for i := range max(len(asked), len(given)) {
		conf := new(IpamConf)
		if i < len(asked) {
			*conf = asked[i]
		}
		if i < len(given) {
			data := given[i].IPAMData.is
			// The first address of a subnet that was asked for is the gateway, unless something else is said.
			if gateway := data.Gateway.Addr(); data.Gateway.IsValid() && (conf.PreferredPool == "" || conf.SubPool != "" || gateway != data.Pool.Addr().Next()) {
				conf.Gateway = gateway.String()
			}
			conf.PreferredPool = data.Pool.String()
		}
		out = append(out, conf)
	}
	return out
}
