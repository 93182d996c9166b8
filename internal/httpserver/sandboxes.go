package httpserver

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/process"
)

func (s *Server) listSandboxes(r *request) (any, error) {
	out := []httpapi.Sandbox{}
	for _, sb := range s.engine.View().Sandboxes() {
		labels := make(map[string]string)
		maps.Copy(labels, sb.Runtime.Labels)
		for key, value := range sb.Labels {
			if text, ok := value.(string); ok {
				labels[key] = text
			}
		}
		container := r.query.Get("container-id")
		matchContainer := (container == "" || container == sb.ContainerID) && strings.HasPrefix(sb.ContainerID, r.query.Get("partial-container-id"))
		if matchContainer && strings.HasPrefix(sb.ID, r.query.Get("partial-id")) && r.matchLabels(labels) {
			out = append(out, s.sandboxView(sb))
		}
	}
	return out, nil
}

func (s *Server) getSandbox(r *request) (any, error) {
	sb, err := s.sandbox(r.PathValue("sandbox"))
	if err != nil {
		return nil, err
	}
	return s.sandboxView(sb), nil
}

func (s *Server) createSandbox(r *request) (any, error) {
	sb, err := s.makeSandbox(r.Context(), r.body.(*httpapi.SandboxCreate), false)
	if err != nil {
		return nil, err
	}
	return sb.ID, nil
}

// makeSandbox creates a sandbox. If the "joins" parameter is true, storing the sandbox is deferred until an endpoint
// joins it.
//
// If the sandbox's lifetime is tied to a process, makeSandbox names that process in the sandbox's labels. The tie then
// survives even if the daemon exits before it responds.
func (s *Server) makeSandbox(ctx context.Context, in *httpapi.SandboxCreate, joins bool) (*engine.Sandbox, error) {
	draft, err := sandboxDraft(in)
	if err != nil {
		return nil, err
	}
	var owner Owner
	switch in.Lifetime {
	case "":
		if in.OwnerPID != 0 {
			return nil, invalid("owner_pid %d: needs lifetime %q", in.OwnerPID, httpapi.LifetimeProcess)
		}
	case httpapi.LifetimeProcess:
		if s.Lifetimes == nil {
			return nil, cnm.E("lifetime", cnm.Unsupported, errors.New("this daemon does not watch processes"))
		}
		if in.OwnerPID < 0 {
			return nil, invalid("owner_pid %d: want a PID", in.OwnerPID)
		}
		if owner, err = s.Lifetimes.Owner(ctx, in.OwnerPID); err != nil {
			return nil, err
		}
		if draft.Labels == nil {
			draft.Labels = make(map[string]any)
		}
		maps.Copy(draft.Labels, ownerLabels(owner))
	default:
		return nil, invalid("lifetime %q: want %q, or none", in.Lifetime, httpapi.LifetimeProcess)
	}
	create := s.engine.CreateSandbox
	if joins {
		create = s.engine.DraftSandbox
	}
	sb, err := create(ctx, draft)
	if err != nil {
		return nil, err
	}
	if in.Lifetime != "" {
		if err := s.Lifetimes.Follow(sb.ID, owner); err != nil {
			return nil, errors.Join(err, ignoreNotFound(s.engine.DeleteSandbox(context.WithoutCancel(ctx), sb)))
		}
	}
	return sb, nil
}

// deleteSandbox deletes a sandbox. If its container is running, the force parameter is required.
func (s *Server) deleteSandbox(r *request) (any, error) {
	force, err := r.flag("force")
	if err != nil {
		return nil, err
	}
	sb, err := s.container(r.PathValue("sandbox"))
	if err != nil {
		return nil, err
	}
	if !force {
		if user := s.userOf(r.Context(), sb); user != "" {
			return nil, cnm.E("delete "+quote("sandbox of container", sb.ContainerID), cnm.Forbidden,
				fmt.Errorf("%s; stop the container first, or use --force, which leaves it running without a network", user))
		}
	}
	return nil, s.engine.DeleteSandbox(r.Context(), sb)
}

// userOf returns the reason why a sandbox is in use, for an error message. The possible reasons are that it belongs to
// a container engine, that a process runs in its namespace, or that its owner is still running. The owner is the
// process to which the sandbox's lifetime is tied. userOf returns "" if the sandbox is unused, or if the owner itself
// made the request.
func (s *Server) userOf(ctx context.Context, rec *cnm.Sandbox) string {
	if plugin, _ := rec.Labels[httpapi.LabelPlugin].(string); plugin != "" {
		return fmt.Sprintf("belongs to the container engine that uses plugin %q", plugin)
	}
	owner, owned := OwnerOf(rec.Labels)
	if owned && s.Lifetimes != nil {
		if asking, err := s.Lifetimes.Owner(ctx, 0); err == nil && asking == owner {
			return ""
		}
	}
	if rec.Namespace.Path != "" {
		if pid, err := process.InNamespace(rec.Namespace.Path); err == nil && pid != 0 {
			return fmt.Sprintf("process %d (%s) runs in it", pid, process.Name(pid))
		}
	}
	if !owned {
		return ""
	}
	p, err := process.Open(owner.PID)
	if err != nil {
		return ""
	}
	defer p.Close() //nolint:errcheck // nothing was written
	if p.Start != owner.Start {
		return "" // the PID has been reused
	}
	return fmt.Sprintf("process %d (%s) depends on it", p.PID, process.Name(p.PID))
}

func (s *Server) setKey(r *request) (any, error) {
	sb, err := s.sandbox(r.PathValue("sandbox"))
	if err != nil {
		return nil, err
	}
	if err := s.engine.SetNamespace(r.Context(), sb, r.body.(*httpapi.SandboxKey).Key); err != nil {
		return nil, err
	}
	return s.engine.Key(sb), nil
}

func (s *Server) sandboxStatistics(r *request) (any, error) {
	sb, err := s.sandbox(r.PathValue("sandbox"))
	if err != nil {
		return nil, err
	}
	return s.statisticsView(r.Context(), sb)
}

// allStatistics returns the interface counters of all sandboxes, skipping any that are deleted meanwhile.
func (s *Server) allStatistics(r *request) (any, error) {
	out := []httpapi.SandboxStatistics{}
	for _, sb := range s.engine.View().Sandboxes() {
		view, err := s.statisticsView(r.Context(), sb)
		if s.engine.View().Sandbox(sb.ID) == nil {
			continue
		}
		if err != nil {
			return nil, err
		}
		out = append(out, view)
	}
	return out, nil
}

func (s *Server) resolve(r *request) (any, error) {
	name := r.query.Get("name")
	if name == "" {
		return nil, invalid("query \"name\": is missing; want the name to resolve")
	}
	sb, err := s.sandbox(r.PathValue("sandbox"))
	if err != nil {
		return nil, err
	}
	found, err := s.engine.Resolve(sb.ID, name)
	if err != nil {
		return nil, err
	}
	out := httpapi.Resolution{Name: name, Source: "outside", Answers: []string{}, Networks: found.Networks}
	for _, server := range found.Servers {
		out.Servers = append(out.Servers, server.String())
	}
	if found.Name != "" {
		out.Answers = append(out.Answers, found.Name)
	}
	for _, address := range found.Addresses {
		out.Answers = append(out.Answers, address.String())
	}
	_, notAddress := netip.ParseAddr(name)
	switch {
	case !found.Serving:
		out.Source, out.Reason = "none", "the sandbox has no DNS server: it is in no network with name resolution; queries go directly to the servers in its resolv.conf"
	case found.Known && len(out.Answers) > 0:
		out.Source = "network"
	case found.Known && notAddress == nil:
		out.Source, out.Reason = "network", "the address is in a network of the sandbox, and has no name"
	case found.Known:
		out.Source, out.Reason = "network", "the name is known, and has no address"
	case len(out.Servers) == 0:
		out.Source, out.Reason = "none", "no container of its networks has that name, and there is no upstream DNS server"
	default:
		out.Reason = "no container of its networks has that name: the query is forwarded to the upstream DNS servers"
	}
	return out, nil
}
