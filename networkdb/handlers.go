package networkdb

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/docker/libnetwork/diagnostic"
)

// NetDbPaths2Func maps URL paths to the HTTP handlers that read and change a database. Pass it to the RegisterHandler
// method of a diagnostic.Server, together with a *NetworkDB. Entry values are in base64, unless the
// request has the parameter "unsafe".
var NetDbPaths2Func = map[string]diagnostic.HTTPHandlerFunc{ //nolint:revive // the name in moby/libnetwork
	"/join":         action("members", func(c call) error { return c.db.Join(c.ctx, strings.Split(c.Get("members"), ",")) }),
	"/joinnetwork":  action("nid", func(c call) error { return c.db.JoinNetwork(c.ctx, c.Get("nid")) }),
	"/leavenetwork": action("nid", func(c call) error { return c.db.LeaveNetwork(c.Get("nid")) }),
	"/createentry":  action("tname nid key value", func(c call) error { return c.write(c.db.CreateEntry) }),
	"/updateentry":  action("tname nid key value", func(c call) error { return c.write(c.db.UpdateEntry) }),
	"/deleteentry":  action("tname nid key", func(c call) error { return c.db.DeleteEntry(c.Get("tname"), c.Get("nid"), c.Get("key")) }),
	"/getentry":     query("tname nid key", call.entry),
	"/gettable":     query("tname nid", call.table),
	"/networkstats": query("nid", call.statistics),
	"/networkpeers": query("nid", func(c call) (details, error) { return peerTable(c.db.Peers(c.Get("nid"))), nil }),
	"/clusterpeers": query("", func(c call) (details, error) { return peerTable(c.db.ClusterPeers()), nil }),
}

type details = diagnostic.StringInterface

// call is one HTTP request, with its parameters.
type call struct {
	url.Values
	ctx context.Context
	db  *node
	raw bool
}

func action(parameters string, run func(call) error) diagnostic.HTTPHandlerFunc {
	return query(parameters, func(c call) (details, error) { return nil, run(c) })
}

func query(parameters string, run func(call) (details, error)) diagnostic.HTTPHandlerFunc {
	required := strings.Fields(parameters)
	return func(registered any, w http.ResponseWriter, r *http.Request) {
		raw, format := diagnostic.ParseHTTPFormOptions(r)
		var result *diagnostic.HTTPResult
		if db, ok := registered.(*NetworkDB); !ok {
			result = diagnostic.FailCommand(fmt.Errorf("the handler was registered with %T, not a database", registered))
		} else if slices.ContainsFunc(required, func(name string) bool { return !r.Form.Has(name) }) {
			result = diagnostic.WrongCommand("missing parameter", r.URL.Path+"?"+strings.Join(required, "=...&")+"=...")
		} else if payload, err := run(call{r.Form, r.Context(), db.node, raw}); err != nil {
			result = diagnostic.FailCommand(err)
		} else {
			result = diagnostic.CommandSucceed(payload)
		}
		_, _ = diagnostic.HTTPReply(w, result, format) // fails only if the client has disconnected
	}
}

func (c call) write(store func(table, network, key string, value []byte) error) (err error) {
	value := []byte(c.Get("value"))
	if !c.raw {
		if value, err = base64.StdEncoding.DecodeString(c.Get("value")); err != nil {
			return fmt.Errorf("value: %w", err)
		}
	}
	return store(c.Get("tname"), c.Get("nid"), c.Get("key"), value)
}

func (c call) row(index int, e Entry) details {
	value := string(e.Value)
	if !c.raw {
		value = base64.StdEncoding.EncodeToString(e.Value)
	}
	return &diagnostic.TableEntryObj{Index: index, Key: e.Key, Value: value, Owner: e.Owner}
}

func (c call) entry() (details, error) {
	e, err := c.db.FindEntry(c.Get("tname"), c.Get("nid"), c.Get("key"))
	return c.row(0, e), err
}

func (c call) table() (details, error) {
	found := entries(c.db, c.Get("tname"), c.Get("nid"))
	slices.SortFunc(found, func(a, b Entry) int { return strings.Compare(a.Key, b.Key) })
	table := &diagnostic.TableObj{Length: len(found)}
	for i, e := range found {
		table.Elements = append(table.Elements, c.row(i, e))
	}
	return table, nil
}

func (c call) statistics() (details, error) {
	for _, n := range c.db.Status().Networks {
		if n.ID == c.Get("nid") && n.Joined {
			result := &diagnostic.NetworkStatsResult{QueueLen: n.Queue}
			for _, count := range n.Entries {
				result.Entries += count
			}
			return result, nil
		}
	}
	return nil, fmt.Errorf("this node has not joined network %q", c.Get("nid"))
}

func peerTable(peers []PeerInfo) details {
	table := &diagnostic.TableObj{Length: len(peers)}
	for i, p := range peers {
		table.Elements = append(table.Elements, &diagnostic.PeerEntryObj{Index: i, Name: p.Name, IP: p.IP})
	}
	return table
}
