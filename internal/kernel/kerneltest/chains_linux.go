package kerneltest

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"testing"

	"github.com/google/nftables"
)

// BaseChains returns "family table chain" for each base chain of our nftables tables in a namespace, sorted. A table is
// named by its suffix, such as "guard", or "main" if it has none.
func BaseChains(t testing.TB, namespace string) (out []string) {
	t.Helper()
	var chains []*nftables.Chain
	if err := Do(namespace, func() (err error) { chains, err = new(nftables.Conn).ListChains(); return err }); err != nil {
		t.Fatal(err)
	}
	families := map[nftables.TableFamily]string{
		nftables.TableFamilyINet: "inet", nftables.TableFamilyIPv4: "ip", nftables.TableFamilyIPv6: "ip6", nftables.TableFamilyBridge: "bridge",
	}
	ours := regexp.MustCompile(`^libnetwork-(?:(transit)|[^-]+(?:-(.+))?)$`)
	for _, c := range chains {
		if name := ours.FindStringSubmatch(c.Table.Name); name != nil && c.Hooknum != nil {
			out = append(out, fmt.Sprint(families[c.Table.Family], " ", cmp.Or(name[1], name[2], "main"), " ", c.Name))
		}
	}
	slices.Sort(out)
	return out
}
