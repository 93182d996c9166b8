package why

import (
	"fmt"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// explainProjectName says which Compose project a name leads to, if several have it on the sender's networks. It ends the
// trace if that project has no container to answer, and reports whether it did.
func (l nameLookup) explainProjectName(name string, answer engine.Resolution) (dropped bool) {
	where := l.packet.describeSender()

	if answer.Project != "" {
		what := fmt.Sprintf("%q leads only to its own project %s, although others use that name too", name, diag.Plain(answer.Project))
		if len(answer.Addresses) > 0 {
			l.trace.note(where, what)
			return false
		}
		l.trace.drop(where, what+"; that project has no ready container of that name", adviceListStopped)
		return true
	}

	for _, ep := range l.Members[l.packet.container.ID] {
		n := l.Networks[ep.NetworkID]
		if n == nil || !l.mayReveal(n.ID) {
			continue
		}
		claim := n.NameClaims.Of(withoutNetwork(name, n))
		answersElsewhere := len(answer.Addresses) > 0 && len(answer.Networks) > 0 && answer.Networks[0] != n.Name
		if len(claim.Projects) < 2 || answersElsewhere {
			continue
		}

		what := describeClaim(n, claim)
		if len(answer.Addresses) > 0 {
			l.trace.note(where, what)
			return false
		}
		assign := shellcmd.Line("dnet network update --assign-name", claim.Name+"="+claim.Projects[1], n.Name)
		l.trace.drop(where, what+"; the owner has no ready container of that name", "start the owner's service, or hand the name over: "+assign)
		return true
	}
	return false
}

// describeClaim names the owner of a name that several projects have, and the names that lead to the others.
func describeClaim(n *cnm.Network, claim cnm.NameClaim) string {
	var others []string
	for _, project := range claim.Projects[1:] {
		others = append(others, fmt.Sprintf("project %s answers to %q", diag.Plain(project), cnm.QualifiedName(project, claim.Name)))
	}
	return fmt.Sprintf("on network %q, the name %q belongs to project %s (%s)", n.Name, claim.Name, diag.Plain(claim.Owner()), strings.Join(others, ", "))
}
