package agent

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// KeepNames adds entries to the draft of a network, claims their names, and chooses the addresses of those that have none.
// Call it within EditNames.
func (a *Agent) KeepNames(ctx context.Context, draft *cnm.Network, entries []cnm.KeptName) (err error) {
	// Fixed addresses come first, so that no other entry gets them.
	entries = slices.Clone(entries)
	slices.SortStableFunc(entries, func(a, b cnm.KeptName) int { return len(b.Addresses) - len(a.Addresses) })

	for _, entry := range entries {
		if err := cnm.CheckKeptName(draft, entry); err != nil {
			return err
		}
		if draft.NameClaims, err = draft.NameClaims.Claim(entry.Project, entry.Names[0]); err != nil {
			return err
		}

		if len(entry.Addresses) == 0 {
			if entry.Addresses, err = a.chooseAddresses(ctx, draft, entry); err != nil {
				return err
			}
		}
		if draft.KeptNames, err = draft.KeptNames.With(entry); err != nil {
			return err
		}
	}
	return nil
}

// chooseAddresses returns the addresses that a service's clients know: its VIPs, those of a running container, or those that
// were kept before. A new service gets unused ones.
func (a *Agent) chooseAddresses(ctx context.Context, n *cnm.Network, entry cnm.KeptName) ([]netip.Addr, error) {
	d := cnm.DirectoryOf(a.core.View(), n.ID)
	if vips := d.Service(entry.Service).Addresses; len(vips) > 0 {
		return vips, nil
	}

	entry.Addresses = n.KeptNames.Of(entry.Project, entry.Names[0]).Addresses
	running := listRunning(d, entry.Project, n.NameClaims.NameFor(entry.Project, entry.Names[0]))
	hasKept := func(one *cnm.Named) bool { return slices.Equal(one.Addresses, entry.Addresses) }
	if len(running) > 0 && !slices.ContainsFunc(running, hasKept) {
		return running[0].Addresses, nil
	}

	isShared := slices.ContainsFunc(entry.Addresses, n.KeptNames.Without(entry.Project, entry.Names[0]).Has)
	if len(running) > 0 || (len(entry.Addresses) > 0 && !isShared && !entry.IsTaken(d, n.NameClaims)) {
		return entry.Addresses, nil
	}

	addresses, err := a.claims.SetAside(ctx, n, entry.Heir())
	if errors.Is(err, cnm.Exhausted) { // the container may still get an address that another name does not use
		return nil, nil
	}
	return addresses, err
}

// listRunning returns a project's containers that answer to a name, or will once they are ready, in the order of their addresses.
func listRunning(d cnm.Directory, project, name string) []*cnm.Named {
	running := slices.DeleteFunc(slices.Collect(d.ContainersCalled(name)), func(one *cnm.Named) bool {
		return one.Project != project || one.Down || one.Ended || len(cnm.SupersededNames(one)) > 0
	})
	slices.SortFunc(running, func(a, b *cnm.Named) int { return slices.CompareFunc(a.Addresses, b.Addresses, netip.Addr.Compare) })

	return running
}
