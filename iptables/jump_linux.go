package iptables

import (
	"errors"
	"slices"
	"strconv"
	"strings"
)

// Prerouting adds or deletes a rule in the PREROUTING chain of the nat table.
//
// If args name no target, the rule jumps to c. Prerouting then also appends a copy of the rule without a target. The
// copy changes no packet; it is there so that Exists, called with the same args, finds a rule. The Delete action and
// ChainInfo.Remove delete both rules. A rule with a "recent" or "hashlimit" match gets no copy, because the copy would
// count its packets twice.
func (c *ChainInfo) Prerouting(action Action, args ...string) error {
	return c.programJump("PREROUTING", action, args)
}

// Output adds or deletes a rule in the OUTPUT chain of the nat table, which sees locally generated packets. It
// interprets args in the same way as ChainInfo.Prerouting.
func (c *ChainInfo) Output(action Action, args ...string) error {
	return c.programJump("OUTPUT", action, args)
}

func (c *ChainInfo) programJump(from string, action Action, args []string) error {
	matches, target := cutTarget(args)
	rule := args
	if target == "" {
		rule = slices.Concat(args, []string{"-j", c.Name})
	}
	err := c.natRule(action, from, rule)
	switch {
	case action == Delete && target == "" && err != nil && !c.IPTable.Exists(Nat, from, rule...) && c.IPTable.Exists(Nat, from, matches...):
		err = c.natRule(Delete, from, matches) // the jump rule is already gone; delete the targetless copy that was added with it
	case err != nil:
	case action == Delete && (target == "" || target == c.Name):
		err = c.IPTable.ProgramRule(Nat, from, Delete, matches)
	case (action == Append || action == Insert) && target == "" && !sharesCounters(matches):
		matches = withoutRuleNumber(matches)
		if err = c.natRule(Append, from, matches); err != nil {
			err = errors.Join(err, c.natRule(Delete, from, withoutRuleNumber(rule)))
		}
	}
	if err != nil {
		return ChainError{Chain: from, Output: []byte(err.Error())}
	}
	return nil
}

func (c *ChainInfo) natRule(action Action, chain string, rule []string) error {
	return c.IPTable.RawCombinedOutput(append([]string{"-t", string(Nat), string(action), chain}, rule...)...)
}

// deleteJumps deletes all rules that jump to c from the given built-in chain of the nat table. It also deletes the
// targetless copy that Prerouting or Output added for each rule.
func (c *ChainInfo) deleteJumps(from string) error {
	listing, err := c.IPTable.Raw("-t", string(Nat), "-S", from)
	if err != nil {
		return err
	}
	for _, rule := range parseRules(string(listing)) {
		matches, target := cutTarget(rule)
		if target != c.Name {
			continue
		}
		if err := c.natRule(Delete, from, rule); err != nil {
			return err
		}
		if err := c.IPTable.ProgramRule(Nat, from, Delete, matches); err != nil {
			return err
		}
	}
	return nil
}

// cutTarget returns a rule without its jump or goto, and the name of the target, which is empty if there is none.
func cutTarget(rule []string) (rest []string, target string) {
	for i := len(rule) - 2; i >= 0; i-- {
		if slices.Contains([]string{"-j", "--jump", "-g", "--goto"}, rule[i]) {
			return slices.Concat(rule[:i], rule[i+2:]), rule[i+1]
		}
	}
	return rule, ""
}

// sharesCounters reports whether a rule has a "recent" or "hashlimit" match. Both matches keep their packet counts in a
// kernel table that several rules can share.
func sharesCounters(rule []string) bool {
	for i := 1; i < len(rule); i++ {
		if (rule[i-1] == "-m" || rule[i-1] == "--match") && (rule[i] == "recent" || rule[i] == "hashlimit") {
			return true
		}
	}
	return false
}

// withoutRuleNumber removes the leading rule number, if any, from the arguments of an Insert, as in "iptables -I CHAIN
// 1 ...".
func withoutRuleNumber(args []string) []string {
	if len(args) > 0 {
		if _, err := strconv.Atoi(args[0]); err == nil {
			return args[1:]
		}
	}
	return args
}

// parseRules returns the arguments of each rule in the output of iptables -S, without the leading "-A CHAIN".
// iptables puts comments in double quotes, and escapes with a backslash inside them.
func parseRules(listing string) (rules [][]string) {
	var (
		words                   []string
		word                    strings.Builder
		inWord, quoted, escaped bool
	)
	for _, b := range []byte(listing + "\n") {
		switch {
		case escaped:
			word.WriteByte(b)
			escaped = false
		case quoted && b == '\\':
			escaped = true
		case b == '"' && (quoted || !inWord):
			inWord, quoted = true, !quoted
		case quoted || (b != ' ' && b != '\n'):
			word.WriteByte(b)
			inWord = true
		default:
			if inWord {
				words, inWord = append(words, word.String()), false
				word.Reset()
			}
			if b == '\n' {
				if len(words) >= 2 && words[0] == string(Append) {
					rules = append(rules, words[2:])
				}
				words = nil
			}
		}
	}
	return rules
}
