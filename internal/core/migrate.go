package core

import (
	"encoding/json"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// This file converts the local records of all earlier releases. No other code knows their formats.

const (
	// keyTold is the key prefix under which schemas 1 and 2 noted the networks and endpoints that a plugin had been told
	// about. Outbox messages have replaced these notes.
	keyTold = "told/"
	// namespaceSchema is the first schema in which a sandbox has a cnm.Namespace.
	namespaceSchema = 3
)

// migrate brings the records that Load has read to the current format, and collects the writes for that in l.migrated.
// It changes them in memory first, so that a host with a full disk still starts.
func (c *Core) migrate(tx cnm.Tx, l *loaded) error {
	if err := l.convertSandboxes(tx); err != nil {
		return err
	}
	c.dropExecChecks(l)

	return l.convertTold(tx)
}

// convertSandboxes converts the sandboxes of schemas 1 and 2. One that it cannot read counts as damaged.
func (l *loaded) convertSandboxes(tx cnm.Tx) error {
	var kept []cnm.Pair[cnm.Sandbox]
	for _, p := range l.Sandboxes {
		if key := keySandbox + p.Is.ID; p.Is.Schema < namespaceSchema {
			value, err := tx.Get(key)
			if err != nil {
				return err
			}
			if err := convertNamespace(p.Is, value); err != nil {
				l.damaged[key] = damage{value, err}
				continue
			}

			p.Is.Schema = cnm.SchemaVersion
			l.migrated.put(key, p.Is)
		}
		kept = append(kept, p)
	}

	l.Sandboxes = kept
	return nil
}

// dropExecChecks removes health checks that run a command ("exec:") from the services of cluster networks. Such a check
// cannot be trusted. Another host could have forged it, and earlier releases stored the check locally when they took
// over that host's service.
func (c *Core) dropExecChecks(l *loaded) {
	global := make(map[string]bool)
	for _, p := range l.Networks {
		global[p.Is.ID] = p.Is.Scope == cnm.Global
	}
	for _, p := range l.Endpoints {
		if ep := p.Is; global[ep.NetworkID] && strings.HasPrefix(ep.HealthCheck, cnm.CheckByProgram) {
			c.log.Warn("load: dropped an exec health check that another host wrote; an earlier release may have run it", "service", ep.Name, "check", ep.HealthCheck)
			ep.HealthCheck = ""
			l.migrated.put(keyEndpoint+ep.ID, ep)
		}
	}
}

// convertNamespace converts the namespace fields of a sandbox stored with schema 1 or 2.
func convertNamespace(s *cnm.Sandbox, value []byte) error {
	var old struct {
		Key, Identity                            string
		Host, External, Handover, Foreign, Ready bool
	}
	if err := json.Unmarshal(value, &old); err != nil {
		return err
	}
	s.Namespace = cnm.Namespace{Path: old.Key, Identity: old.Identity}
	switch {
	case old.Host:
		s.Namespace = cnm.Namespace{Kind: cnm.HostNamespace}
	case old.Handover:
		s.Namespace.Kind = cnm.Handover
	case old.Foreign:
		s.Namespace.Kind = cnm.Given
	case old.External && old.Ready:
		s.Namespace.Kind = cnm.Bound
	case old.External:
		s.Namespace.Kind = cnm.Awaited
	}
	return nil
}

// convertTold converts entries of store schemas 1 and 2 into outbox messages. Those schemas kept an entry under the prefix
// keyTold for each network or endpoint that a plugin knew about. An entry becomes a message only if its network or
// endpoint has been deleted, because the plugin must still be told of the deletion.
func (l *loaded) convertTold(tx cnm.Tx) error {
	entries, err := tx.List(keyTold)
	if err != nil {
		return err
	}
	known := make(map[string]bool)
	for _, p := range l.Networks {
		known[p.Is.ID] = true
	}
	for _, p := range l.Endpoints {
		known[p.Is.ID] = true
	}
	for _, entry := range entries {
		var old struct {
			Network  cnm.Network
			Endpoint *cnm.Endpoint
			Joined   bool
			Release  *struct{ IPAM, Pool, Address string }
		}
		l.migrated.deletes = append(l.migrated.deletes, entry.Key)
		if err := json.Unmarshal(entry.Value, &old); err != nil {
			l.damaged[entry.Key] = damage{entry.Value, err}
			continue
		}
		m := &cnm.Message{Schema: cnm.SchemaVersion, Ended: true}
		switch {
		case old.Release != nil:
			m.IPAM, m.Pool = old.Release.IPAM, old.Release.Pool
			if old.Release.Address != "" && m.Address.UnmarshalText([]byte(old.Release.Address)) != nil {
				continue
			}
		case known[strings.TrimPrefix(strings.TrimPrefix(entry.Key, keyTold+"endpoint/"), keyTold+"network/")]:
			continue
		default:
			m.Driver, m.Network, m.Endpoint, m.Left = old.Network.Driver, &old.Network, old.Endpoint, old.Joined
		}
		l.messages = append(l.messages, m)
		l.migrated.put(keyMessage+m.Key(), m)
	}
	return nil
}
