package httpserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/util/spelling"
)

// policyRoutes returns the HTTP routes for network policies. Egress policies are listed and created at a separate path.
func policyRoutes() []route {
	const of, egress = "/policies", "/egress-policies"
	return []route{
		{method: "GET", path: of, summary: "list the ingress policies of networks", query: []parameter{byNetwork()}, out: []httpapi.Policy{}, status: 200, handle: (*Server).listPolicies},
		{method: "GET", path: of + "/{policy}", summary: "show a policy, with the containers that it selects", out: httpapi.Policy{}, status: 200, handle: (*Server).getPolicy},
		{
			method: "POST", path: of, summary: "create an ingress policy; returns its name with that of its network",
			in: body[httpapi.PolicyCreate], out: "", status: 201, handle: (*Server).createPolicy,
		},
		{method: "DELETE", path: of + "/{policy}", summary: "delete a policy", status: 200, handle: (*Server).deletePolicy},
		{method: "GET", path: egress, summary: "list the egress policies of networks", query: []parameter{byNetwork()}, out: []httpapi.Policy{}, status: 200, handle: (*Server).listEgressPolicies},
		{
			method: "POST", path: egress, summary: "create an egress policy; returns its name with that of its network",
			in: body[httpapi.PolicyCreate], out: "", status: 201, handle: (*Server).createEgressPolicy,
		},
	}
}

func (s *Server) listPolicies(r *request) (any, error)       { return s.policiesOf(r, false) }
func (s *Server) listEgressPolicies(r *request) (any, error) { return s.policiesOf(r, true) }

func (s *Server) policiesOf(r *request, egress bool) ([]httpapi.Policy, error) {
	out := []httpapi.Policy{}
	networks, err := s.networksOf(r)
	for _, n := range networks {
		for i := range n.Policies {
			if (n.Policies[i].Egress != nil) == egress {
				out = append(out, s.policyView(n, &n.Policies[i]))
			}
		}
	}
	return out, err
}

// policy finds a policy by NAME or NAME.NETWORK. It accepts no prefixes, because deleting the wrong policy would let
// traffic in.
func (s *Server) policy(ctx context.Context, key string) (found *engine.Network, policy *engine.Policy, err error) {
	found, err = findInCluster(ctx, s, store.Networks, func() (n *engine.Network, err error) {
		n, policy, err = s.knownPolicy(key)
		return n, err
	})
	return found, policy, err
}

// knownPolicy finds a policy without asking the cluster store.
func (s *Server) knownPolicy(key string) (found *engine.Network, policy *engine.Policy, err error) {
	var known, fit []string
	for _, n := range s.engine.View().Networks() {
		for i := range n.Policies {
			p, whole := &n.Policies[i], n.Policies[i].Name+"."+n.Name
			known = append(known, whole)
			if key == p.Name || key == whole {
				found, policy, fit = n, p, append(fit, whole)
			}
		}
	}
	switch len(fit) {
	case 0:
		return nil, nil, cnm.E(quote("policy", key), cnm.NotFound, errors.New("not found; "+spelling.Advice(key, known)))
	case 1:
		return found, policy, nil
	}
	return nil, nil, cnm.E(quote("policy", key), cnm.Invalid, fmt.Errorf("is ambiguous; name one of %s", strings.Join(fit, ", ")))
}

func (s *Server) getPolicy(r *request) (any, error) {
	n, p, err := s.policy(r.Context(), r.PathValue("policy"))
	if err != nil {
		return nil, err
	}
	view := s.policyView(n, p)
	view.Warnings = append(view.Warnings, s.lagging(r.Context(), n)...)
	if p.Egress != nil {
		view.Warnings = append(view.Warnings, s.engine.Egress.DNSProblems(r.Context(), n.ID, p.Name)...)
		if text := s.engine.Egress.NameCheckWarning(r.Context(), cnm.EgressPolicy{Policy: p, Network: n}); text != "" {
			view.Warnings = append(view.Warnings, text)
		}
	}
	return view, nil
}

// laggingTime is the timeout for reading other hosts' policy acknowledgements.
const laggingTime = 2 * time.Second

// lagging returns a warning for each host that does not enforce a network's current policies yet.
func (s *Server) lagging(ctx context.Context, n *engine.Network) (warnings []string) {
	if s.engine.Shared == nil || s.engine.Shared.Failing() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, laggingTime)
	defer cancel()
	nodes, err := s.engine.Shared.Acks.Lagging(ctx, n)
	if err != nil {
		return nil // "dnet doctor" reports an unreachable store
	}
	for _, node := range nodes {
		warnings = append(warnings, fmt.Sprintf("host %q does not enforce the current policies of network %q yet; if that lasts, find out why: dnet doctor", s.hostName(node), n.Name))
	}
	return warnings
}

func (s *Server) createPolicy(r *request) (any, error) {
	in := r.body.(*httpapi.PolicyCreate)
	if in.Egress != nil {
		return nil, invalid(`body: field "egress": create an egress policy with POST /egress-policies`)
	}
	return s.addPolicy(r, in)
}

func (s *Server) createEgressPolicy(r *request) (any, error) {
	in := r.body.(*httpapi.PolicyCreate)
	if in.Egress == nil {
		return nil, invalid(`body: field "egress": is missing`)
	}
	return s.addPolicy(r, in)
}

func (s *Server) addPolicy(r *request, in *httpapi.PolicyCreate) (string, error) {
	network, err := s.defaultNetwork(in.Network)
	if err != nil {
		return "", err
	}
	n, err := s.network(r.Context(), network)
	if err != nil {
		return "", err
	}
	draft, err := policyOf(in.Name, in.PolicyRule)
	if err != nil {
		return "", err
	}
	return in.Name + "." + n.Name, s.engine.CreatePolicy(r.Context(), n, draft)
}

func policyOf(name string, rule httpapi.PolicyRule) (engine.Policy, error) {
	if e := rule.Egress; e != nil {
		if len(rule.To)+len(rule.From)+len(rule.Ports) > 0 {
			return engine.Policy{}, invalid("an egress policy has no to, from or ports; use for and allow, and write ports as in example.org:443")
		}
		egress, err := cnm.ParseEgress(e.Allow, e.Audit)
		if err == nil {
			egress.KeepOpen, err = cnm.ParseKeepOpen(e.KeepOpen)
		}
		return engine.Policy{Name: name, To: e.For, Labels: rule.Labels, Egress: egress}, err
	}
	draft, err := cnm.ParsePolicy(name, rule.From, rule.Ports)
	draft.To, draft.Labels = rule.To, rule.Labels
	return draft, err
}

func (s *Server) deletePolicy(r *request) (any, error) {
	n, p, err := s.policy(r.Context(), r.PathValue("policy"))
	if err != nil {
		return nil, err
	}
	return nil, s.engine.DeletePolicy(r.Context(), n, p.Name)
}

func ruleOf(p *engine.Policy) httpapi.PolicyRule {
	out := httpapi.PolicyRule{To: p.To, From: []string{}, Labels: p.Labels}
	if p.Egress != nil {
		out.To, out.Egress = nil, &httpapi.EgressRule{For: p.To, Allow: p.Egress.Texts(), Audit: p.Egress.Audit, KeepOpen: p.Egress.KeepOpenText()}
	}
	for _, peer := range p.From {
		out.From = append(out.From, peer.String())
	}
	for _, ports := range p.Ports {
		out.Ports = append(out.Ports, ports.String())
	}
	return out
}

func (s *Server) policyView(n *engine.Network, p *engine.Policy) httpapi.Policy {
	out := httpapi.Policy{Name: p.Name, Network: n.Name, NetworkID: n.ID, PolicyRule: ruleOf(p), Containers: []string{}, Created: p.Created}
	v := s.engine.View()
	out.Warnings = cluster.PolicyWarnings(v, n, s.engine.Elsewhere)(p)
	for _, ep := range v.EndpointsOf(n.ID) {
		if sb := v.Sandbox(ep.SandboxID); sb != nil && cnm.AppliesTo(n, p, cnm.LabelsOf(ep, sb)) && (p.Egress == nil || sb.Access.Kind == "") {
			out.Containers = append(out.Containers, cmp.Or(sb.Runtime.Name, ep.Name))
		}
	}
	return out
}

// selecting returns the names of the policies that select a container with these labels.
func selecting(n *engine.Network, labels map[string]string) (names []string) {
	for i := range n.Policies {
		if cnm.AppliesTo(n, &n.Policies[i], labels) {
			names = append(names, n.Policies[i].Name)
		}
	}
	return names
}

func declaredPolicies(in map[string]httpapi.DeclaredPolicy) (out []engine.Policy, err error) {
	for _, name := range slices.Sorted(maps.Keys(in)) {
		if err := ownLabels(in[name].Labels); err != nil {
			return nil, cnm.Wrap(quote("policy", name), err)
		}
		if ports := in[name].Ports; ports != nil && len(ports) == 0 {
			return nil, cnm.Wrap(quote("policy", name), cnm.ErrNoPorts)
		}
		draft, err := policyOf(name, httpapi.PolicyRule(in[name]))
		if err != nil {
			return nil, cnm.Wrap(quote("policy", name), err)
		}
		out = append(out, draft)
	}
	return out, nil
}

// declarationOfPolicies returns a network's policies in the form that "dnet apply" takes. If owner is not empty, it
// returns only the policies that were applied under that declaration name.
func declarationOfPolicies(n *engine.Network, owner string) map[string]httpapi.DeclaredPolicy {
	out := make(map[string]httpapi.DeclaredPolicy)
	for i := range n.Policies {
		p := &n.Policies[i]
		if owner == "" || p.Labels[httpapi.LabelOwner] == owner {
			rule := ruleOf(p)
			rule.Labels = usersLabels(p.Labels)
			out[p.Name] = httpapi.DeclaredPolicy(rule)
		}
	}
	return out
}
