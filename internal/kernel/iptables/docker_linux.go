package iptables

import (
	"context"
	"os/exec"
	"regexp"
	"strings"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
)

// SucceedDocker removes the iptables rules left behind by a Docker Engine that used a different network library. It
// handles either IPv4 or IPv6. It also creates the DOCKER-USER chain if that chain is missing. Chain policies and other
// programs' rules are kept.
//
// It returns Unsupported if the iptables commands are missing, or if IPv6 is requested and the kernel lacks it. It must
// be called on a thread in the host's namespace.
func SucceedDocker(ctx context.Context, ipv6 bool) error {
	const op = "take over the rules of a Docker Engine"
	p, err := find(familyOf(ipv6), "")
	if err != nil {
		return cnm.E(op, cnm.Unsupported, err)
	}
	return cnm.Wrap(op, new(Filter).persist(ctx, func(ctx context.Context) error {
		saved, err := execute(ctx, "", (*exec.Cmd).Run, p.save)
		if err == nil {
			_, err = execute(ctx, succession(saved), (*exec.Cmd).Run, p.restore, "--noflush", "--wait="+lockSeconds)
		}
		return err
	}))
}

// dockerTable holds what a Docker Engine may have left in one iptables table.
type dockerTable struct {
	chains []string
	// rules holds the rules of all chains other than Docker's own, such as the built-in chains. Docker's rules must be
	// deleted from these chains one by one, because the chains themselves stay.
	rules []string
}

// succession parses iptables-save output and returns the script that removes Docker's chains and rules.
func succession(saved string) string {
	var order []string
	left := make(map[string]*dockerTable)
	bridges, table, operators := make(map[string]bool), "", false
	for line := range strings.Lines(saved) {
		line = strings.TrimSpace(line)
		if name, is := strings.CutPrefix(line, "*"); is {
			table, order = name, append(order, name)
			left[table] = new(dockerTable)
		} else if declared, is := strings.CutPrefix(line, ":"); is {
			name, _, _ := strings.Cut(declared, " ")
			operators = operators || (table == tableFilter && name == chainUser)
			if dockerChain(name) {
				left[table].chains = append(left[table].chains, name)
			}
		} else if rule, is := strings.CutPrefix(line, "-A "); is {
			chain, _, _ := strings.Cut(rule, " ")
			if leads := dockerChain(rule[strings.LastIndex(rule, " ")+1:]); leads || dockerChain(chain) {
				for _, found := range ruleLink().FindAllStringSubmatch(rule, -1) {
					bridges[found[1]] = true
				}
			}
			if !dockerChain(chain) {
				left[table].rules = append(left[table].rules, rule)
			}
		}
	}
	var out strings.Builder
	for _, name := range order {
		if text := left[name].removal(bridges); text != "" {
			out.WriteString("*" + name + "\n" + text + "COMMIT\n")
		}
	}
	if !operators {
		out.WriteString("*filter\n:" + chainUser + " - [0:0]\n-A " + chainUser + " -j RETURN\nCOMMIT\n")
	}
	return out.String()
}

// removal returns the iptables-restore commands that remove Docker's rules and chains from a table. A rule that jumps
// to a Docker chain is deleted before that chain.
func (t *dockerTable) removal(bridges map[string]bool) string {
	var out strings.Builder
	for _, rule := range t.rules {
		if dockerChain(rule[strings.LastIndex(rule, " ")+1:]) || ofBridge(rule, bridges) {
			out.WriteString("-D " + rule + "\n")
		}
	}
	for _, command := range []string{"-F ", "-X "} {
		for _, chain := range t.chains {
			out.WriteString(command + chain + "\n")
		}
	}
	return out.String()
}

// dockerChain reports whether a chain is one of Docker's own. DOCKER-USER is not.
func dockerChain(name string) bool {
	return name == "DOCKER" || (strings.HasPrefix(name, "DOCKER-") && name != chainUser)
}

// Patterns of the rules that Docker adds to built-in chains: forwarding for its bridges, outbound NAT, and hairpin NAT.
var (
	ruleLink     = lazily(` -[io] (\S+)`)
	ruleForwards = lazily(`^FORWARD(?: !? ?-[io] \S+){1,2}(?: -m conntrack --ctstate RELATED,ESTABLISHED)? -j (?:ACCEPT|DROP)$`)
	ruleLeaves   = lazily(`^POSTROUTING -s \S+ ! -o \S+ -j (?:MASQUERADE|SNAT --to-source \S+)$`)
	ruleReturns  = lazily(`^POSTROUTING -s (\S+) -d (\S+) -p \S+ -m \S+ --dport \d+ -j MASQUERADE$`)
)

// ofBridge reports whether a rule in a built-in chain is one that Docker added for the given bridges.
func ofBridge(rule string, bridges map[string]bool) bool {
	if found := ruleReturns().FindStringSubmatch(rule); found != nil {
		return found[1] == found[2] && len(bridges) > 0
	}
	if !ruleForwards().MatchString(rule) && !ruleLeaves().MatchString(rule) {
		return false
	}
	for _, found := range ruleLink().FindAllStringSubmatch(rule, -1) {
		if !bridges[found[1]] {
			return false
		}
	}
	return true
}

// lazily returns a function that compiles the regular expression on first use. Compiling at startup would slow down
// every run of the CNI plugin.
func lazily(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}
