package iptables

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/nftevents"
	"github.com/docker/libnetwork/internal/netstate"
)

// DockerAccepts is the traffic that Docker's iptables rules must let pass.
type DockerAccepts struct {
	// Services means that the host publishes services. Their packets carry netstate.ServiceMark.
	Services bool
	// Inbound lists the links whose traffic we filter in nftables. Each link also needs iptables accept rules, or the
	// DROP policy that Docker sets on FORWARD would block its traffic.
	Inbound []netstate.Intent
}

// DockerRules maintains an instance's rules in DOCKER-USER and at the end of FORWARD, in whichever variant of iptables has
// Docker's chains. It is not safe for concurrent use.
type DockerRules struct {
	Options Options
	// CloseLater, if set, closes a netlink socket in the background. Closing can block for an RCU grace period.
	CloseLater func(closeSocket func() error)
	// clean records the iptables variants (nft, legacy) that are known to hold none of our accept rules.
	clean map[string]bool
}

// Sync updates our accept rules in Docker's chains. The want callback returns the traffic to accept. It is called only
// if Docker's chains exist.
func (d *DockerRules) Sync(ctx context.Context, want func() (DockerAccepts, error)) error {
	const op = "iptables: pass Docker's rules"
	var variants []string
	if err := d.Options.Run(func() (err error) {
		variants, err = d.variants()
		return err
	}); err != nil || len(variants) == 0 {
		return errno.Wrap(op, err)
	}
	accepts, err := want()
	if err != nil {
		return cnm.Wrap(op, err)
	}
	if d.clean == nil {
		d.clean = make(map[string]bool)
	}
	none := !accepts.Services && len(accepts.Inbound) == 0
	var errs []error
	for _, variant := range variants {
		if none && d.clean[variant] {
			continue
		}
		err := errors.Join(d.syncFamily(ctx, familyOf(false), variant, accepts), d.syncFamily(ctx, familyOf(true), variant, accepts))
		d.clean[variant], errs = none && err == nil, append(errs, err)
	}
	return cnm.Wrap(op, errors.Join(errs...))
}

// variants returns the variants of iptables that have the chain DOCKER-USER.
func (d *DockerRules) variants() (out []string, err error) {
	inNFT, err := presentNFT(chainUser, d.CloseLater)
	if inNFT {
		out = append(out, VariantNFT)
	}
	inLegacy, legacyErr := presentLegacy(chainUser)
	if inLegacy {
		out = append(out, VariantLegacy)
	}
	return out, errors.Join(err, legacyErr)
}

func (d *DockerRules) syncFamily(ctx context.Context, f family, variant string, accepts DockerAccepts) error {
	p, err := find(f, variant)
	if err != nil {
		p, err = find(f, "") // try the plain command names: before iptables 1.8 they have no variant suffix
	}
	if errors.Is(err, errNoIPv6) {
		return nil
	} else if err != nil {
		return cnm.E("", cnm.Unsupported, err)
	}
	run := func(command *exec.Cmd) error {
		if err := d.Options.Run(command.Start); err != nil {
			return err
		}
		return command.Wait()
	}
	return new(Filter).persist(ctx, func(ctx context.Context) error {
		saved, err := execute(ctx, "", run, p.save) // save all tables, because asking for one by name would create it
		if script := d.Options.accepts(f, saved, accepts); err == nil && script != "" {
			_, err = execute(ctx, script, run, p.restore, "--noflush", "--wait="+lockSeconds)
		}
		return err
	})
}

// commentPrefix begins the comments of all instances' rules in Docker's chains.
const commentPrefix = "libnetwork "

// accepts returns the iptables-restore script that updates our rules in Docker's chains, or "" if they are up to date.
func (o Options) accepts(f family, saved string, want DockerAccepts) string {
	chains, lines := parseSave(saved)
	in := func(chain string) []line {
		return slices.DeleteFunc(slices.Clone(lines), func(l line) bool { return l.table != tableFilter || l.chain != chain })
	}
	// Choose the target of the DOCKER-USER rule for published services. If our own forward chain exists, jump to that
	// chain instead of accepting, so that our rules can still drop the packet.
	target := ""
	if want.Services && chains[chainID{tableFilter, chainUser}] {
		if target = o.prefix() + chainForward; !chains[chainID{tableFilter, target}] {
			target = "ACCEPT"
		}
	}
	var links []string
	if forward := in(builtinForward); chains[chainID{tableFilter, chainDocker}] && dropsForDocker(saved, forward) {
		for _, i := range want.Inbound {
			if i.Is6() == f.six && plain(i.Link) && !strings.ContainsAny(i.Link[:1], "-!") && !strings.HasSuffix(i.Link, "+") {
				links = append(links, i.Link)
			}
		}
	}
	s := newScript(o, f)
	s.acceptServices(in(chainUser), target)
	s.acceptLinks(in(builtinForward), links)
	return s.String()
}

// dropsForDocker reports whether the FORWARD policy is DROP and Docker appears to have set it. The ufw firewall sets
// the same policy, so the result is false if FORWARD jumps to a ufw chain.
func dropsForDocker(saved string, forward []line) bool {
	_, filter, _ := strings.Cut(saved, "*"+tableFilter+"\n")
	filter, _, _ = strings.Cut(filter, "\nCOMMIT")
	return strings.Contains(filter, ":"+builtinForward+" DROP") &&
		!slices.ContainsFunc(forward, func(l line) bool { return strings.HasPrefix(l.target, "ufw") })
}

// acceptServices ensures that DOCKER-USER has exactly one rule for published services, which jumps to target. If target
// is empty, it removes the rule. The rule comes after all of the operator's rules, so that they still apply. It comes
// before the final RETURN that Docker versions before 28.2 add.
func (s *script) acceptServices(user []line, target string) {
	comment := commentPrefix + s.options.Instance + " published services"
	var old []line
	position, ended, misplaced := 1, false, false
	for _, l := range user {
		switch {
		case l.comment == comment:
			old, misplaced = append(old, l), misplaced || ended || l.target != target
		case l.spec == chainUser+" -j RETURN":
			ended = true
		case !ended:
			position++
			misplaced = misplaced || (len(old) > 0 && !strings.HasPrefix(l.comment, commentPrefix))
		}
	}
	if len(old) == 1 && !misplaced {
		return
	}
	for _, l := range old {
		s.add(tableFilter, "-D", l.spec)
	}
	rule := fmt.Sprintf("%s -m comment --comment %q -j %s", matchService(), comment, target)
	switch {
	case target == "":
	case ended:
		s.add(tableFilter, "-I", chainUser, strconv.Itoa(position), rule)
	default: // a position would put it before a rule that the operator has added since the chain was read
		s.add(tableFilter, "-A", chainUser, rule)
	}
}

// acceptLinks makes our ACCEPT rules in the FORWARD chain match the given links. New rules go at the end of the chain,
// so they override only the chain's policy, and no other rule.
func (s *script) acceptLinks(forward []line, links []string) {
	comment := commentPrefix + s.options.Instance + " network"
	var missing []string
	for _, link := range slices.Compact(slices.Sorted(slices.Values(links))) {
		missing = append(missing, "-i "+link, "-o "+link)
	}
	for _, l := range forward {
		if l.comment != comment {
			continue
		}
		if i := slices.Index(missing, strings.Join(words(l.spec)[1:3], " ")); i >= 0 {
			missing = slices.Delete(missing, i, i+1)
		} else {
			s.add(tableFilter, "-D", l.spec)
		}
	}
	for _, match := range missing {
		s.add(tableFilter, "-A", builtinForward, match, fmt.Sprintf("-m comment --comment %q -j ACCEPT", comment))
	}
}

// ConcernsDocker reports whether an nf_tables event may require another [DockerRules.Sync]. Our own changes match too,
// and cause one extra Sync.
func ConcernsDocker(m nftevents.Message) bool {
	if (m.Family != unix.NFPROTO_IPV4 && m.Family != unix.NFPROTO_IPV6) || table(m) != tableFilter {
		return false
	}
	switch m.Kind {
	case unix.NFT_MSG_NEWCHAIN: // also sent when the policy changes
		return slices.Contains([]string{chainUser, chainDocker, builtinForward}, m.Text(attributeChainName))
	case unix.NFT_MSG_NEWRULE:
		return m.Text(attributeRuleChain) == chainUser
	case unix.NFT_MSG_DELRULE:
		return slices.Contains([]string{chainUser, builtinForward}, m.Text(attributeRuleChain))
	}
	return false
}

// LegacySizes holds the sizes of the IPv4 and IPv6 filter tables of iptables-legacy. That variant sends no events, so
// we detect added or removed rules by comparing the sizes.
type LegacySizes [2]tableInfo

// ReadLegacySizes reads the sizes of the iptables-legacy filter tables in the calling thread's namespace. A table that
// is not in use, or cannot be read, counts as empty.
func ReadLegacySizes() (out LegacySizes) {
	for i, list := range []string{"ip_tables_names", "ip6_tables_names"} {
		names, _ := os.ReadFile("/proc/thread-self/net/" + list)
		if !slices.Contains(strings.Fields(string(names)), tableFilter) {
			continue
		}
		if fd, err := tableSocket(i == 1); err == nil {
			out[i], _ = readInfo(fd, i == 1, tableFilter)
			_ = unix.Close(fd) // read only
		}
	}
	return out
}
