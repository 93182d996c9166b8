package placement

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/libnetwork/httpapi"
)

const (
	// labelHash holds a checksum of a policy as written in the Compose file. The daemon returns policies in a
	// normalized form, which cannot be compared with the file.
	labelHash = "com.docker.compose.config-hash"
	// maxPolicyName is the longest name of a policy.
	maxPolicyName = 63
)

// networkPeer matches the network's name in a peer such as "network:backend,app=db" or "network:backend:5432".
var networkPeer = regexp.MustCompile(`^network:([^,:]*)`)

// PolicyOwner returns the owner under which the project's policies are applied. It differs from the owner that "dnet
// apply" uses, so a deployment leaves that command's policies alone.
func (p *Placement) PolicyOwner() string { return "compose." + p.project.Name }

// OwnsPolicy reports whether a policy comes from the project's file.
func (p *Placement) OwnsPolicy(policy httpapi.Policy) bool {
	return policy.Labels[httpapi.LabelOwner] == p.PolicyOwner()
}

// withHash returns a copy of a policy with its checksum in the label labelHash.
func withHash(policy httpapi.DeclaredPolicy) httpapi.DeclaredPolicy {
	text, _ := json.Marshal(policy) // it has only strings
	labels := map[string]string{labelHash: fmt.Sprintf("%x", sha256.Sum256(text))[:8]}
	maps.Copy(labels, policy.Labels)
	policy.Labels = labels
	return policy
}

// interimName returns the name under which a changed policy is in effect beside the old one, until all hosts are
// updated.
func interimName(name, hash string) string {
	return name[:min(len(name), maxPolicyName-len(hash)-1)] + "-" + hash
}

func (p *planner) existingPolicy(network, name string) *httpapi.Policy {
	i := slices.IndexFunc(p.Cluster.Policies, func(policy httpapi.Policy) bool {
		return policy.Network == network && policy.Name == name
	})
	if i >= 0 {
		return &p.Cluster.Policies[i]
	}
	return nil
}

// policyNetworks returns the networks that the policies protect or name.
func (p *planner) policyNetworks() []string {
	networks := sortedKeys(p.Policies)

	for _, policies := range p.Policies {
		for _, policy := range policies {
			peers := policy.From
			if policy.Egress != nil {
				peers = policy.Egress.Allow
			}

			for _, peer := range peers {
				if match := networkPeer.FindStringSubmatch(peer); match != nil {
					networks = append(networks, strings.TrimSpace(match[1]))
				}
			}
		}
	}

	return networks
}

// declarePolicy adds a policy to a request. It declares the network as external, so that the request does not create
// it.
func declarePolicy(request *httpapi.Apply, network, name string, policy httpapi.DeclaredPolicy) {
	if request.Networks == nil {
		request.Networks = map[string]httpapi.DeclaredNetwork{}
	}
	if request.Networks[network].Policies == nil {
		request.Networks[network] = httpapi.DeclaredNetwork{
			External: true,
			Policies: map[string]httpapi.DeclaredPolicy{},
		}
	}
	request.Networks[network].Policies[name] = policy
}

// wantedPolicies returns the policies of the file.
func (p *planner) wantedPolicies() httpapi.Apply {
	out := httpapi.Apply{Owner: p.PolicyOwner()}
	for network, policies := range p.Policies {
		for name, policy := range policies {
			declarePolicy(&out, network, name, withHash(policy))
		}
	}
	return out
}

// planNewPolicies plans to add the policies that the new containers need. A container accepts what any of its policies
// allows, so a changed policy is added beside the old one, which the old containers may still need. created has the
// networks that the plan creates.
func (p *planner) planNewPolicies(created []httpapi.NetworkCreate) {
	wanted := p.wantedPolicies()
	if len(wanted.Networks) == 0 {
		return
	}

	additions := ApplyPolicies{Apply: httpapi.Apply{Owner: p.PolicyOwner(), Add: true}}
	for _, network := range sortedKeys(wanted.Networks) {
		if !slices.Contains(slices.Collect(maps.Values(p.overlays)), network) {
			p.refuse("network %s has policies, but is no overlay network that a service of the project uses; "+
				"remove them, or the line that keeps the network local", network)
		}

		policies := wanted.Networks[network].Policies
		for _, name := range sortedKeys(policies) {
			p.addPolicy(&additions, network, name, policies[name])
		}
	}
	if len(additions.Changes) > 0 {
		p.addActions(additions)
	}

	// The daemon checks p.Trial before any action runs, so it must also declare the networks that do not exist yet.
	for _, n := range created {
		wanted.Networks[n.Name] = httpapi.DeclaredNetwork{
			Driver:   driverOverlay,
			Policies: wanted.Networks[n.Name].Policies,
		}
	}
	p.Trial = &wanted
}

// addPolicy adds one of the file's policies to an action, unless it is in effect already.
func (p *planner) addPolicy(additions *ApplyPolicies, network, name string, policy httpapi.DeclaredPolicy) {
	existing := p.existingPolicy(network, name)
	if existing == nil {
		declarePolicy(&additions.Apply, network, name, policy)
		addOnce(&additions.Changes, fmt.Sprintf("add policy %s.%s", name, network))
		return
	}
	if !p.OwnsPolicy(*existing) {
		p.refuse("policy %s.%s exists, and does not come from this project's file; "+
			"give the file's policy another name, and remove the old one afterwards", name, network)
		return
	}

	hash := policy.Labels[labelHash]
	isInEffect := existing.Labels[labelHash] == hash || p.existingPolicy(network, interimName(name, hash)) != nil
	// A policy in audit mode drops nothing, so a new version beside it could block the old containers.
	onlyAudits := existing.Egress != nil && existing.Egress.Audit
	if isInEffect || onlyAudits {
		return
	}

	declarePolicy(&additions.Apply, network, interimName(name, hash), policy)
	addOnce(&additions.Changes, fmt.Sprintf("add the new version of policy %s.%s beside the old one", name, network))
}

// planFinalPolicies plans to replace changed policies and to remove deleted ones, after the rollout. If the command
// leaves out a host or a service, old containers may still need those policies, so it only warns.
func (p *planner) planFinalPolicies() {
	final := ApplyPolicies{Apply: p.wantedPolicies()}
	final.Changes = p.describeOldPolicies(final.Apply)
	if len(final.Changes) == 0 {
		return
	}

	leftOut := slices.ContainsFunc(p.findAbsentHosts(), func(a *absentHost) bool {
		return len(a.services)+len(p.ServicesOn(a.name, p.Services)) > 0
	})
	partial := slices.ContainsFunc(sortedKeys(p.project.Services), func(name string) bool {
		return !slices.Contains(p.Services, name)
	})

	if leftOut || partial || p.NoStart {
		p.warn("old policies stay in effect until an up of all services succeeds on all hosts; that will %s",
			strings.Join(final.Changes, ", and "))
		return
	}

	p.addActions(final)
}

// describeOldPolicies says what applying the wanted policies does to the project's existing ones.
func (p *planner) describeOldPolicies(wanted httpapi.Apply) []string {
	var changes []string
	var hasInterim bool

	for _, old := range filter(p.Cluster.Policies, p.OwnsPolicy) {
		policy, stays := wanted.Networks[old.Network].Policies[old.Name]
		if stays && policy.Labels[labelHash] == old.Labels[labelHash] {
			continue
		}

		switch {
		case stays:
			addOnce(&changes, fmt.Sprintf("replace policy %s.%s by its new version", old.Name, old.Network))
		case strings.HasSuffix(old.Name, "-"+old.Labels[labelHash]): // a result of interimName
			hasInterim = true
		default:
			addOnce(&changes, fmt.Sprintf("remove policy %s.%s; a container that no policy selects accepts all traffic",
				old.Name, old.Network))
		}
	}

	// Interim policies go along with any other change. Alone they need a phrase, or planFinalPolicies would skip them.
	if hasInterim && len(changes) == 0 {
		return []string{"remove the policies that an unfinished update has added"}
	}

	return changes
}
