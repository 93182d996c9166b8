package clusterapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// filter parses one value of a Docker API filter, and returns the predicate for it.
type filter[T any] func(value string) (func(T) bool, error)

const (
	filterLabel = "label"
	// largestFilters is the maximum size of a request's "filters" parameter, in bytes. It bounds the work per request.
	largestFilters = 4 << 10
	// shortPattern is the base limit on a regular expression's compiled size, enough to match a container ID. The limit grows with the
	// length of the expression.
	shortPattern = 128
)

// parseFilters reads a request's filters. As in Docker, a filter matches if any of its values does, except that "label" needs all.
func parseFilters[T any](r *http.Request, known map[string]filter[T]) (selected func(T) bool, _ error) {
	given, err := decodeFilters(cmp.Or(r.URL.Query().Get("filters"), "{}"))
	if err != nil {
		return nil, refuse(http.StatusBadRequest, "invalid filters: %v", err)
	}
	var clauses [][]func(T) bool
	for name, values := range given {
		if known[name] == nil {
			return nil, refuse(http.StatusBadRequest, "invalid filter %q: this socket has %s", name, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
		}
		for i, value := range values {
			test, err := known[name](value)
			if err != nil {
				return nil, refuse(http.StatusBadRequest, "invalid filter %s=%q: %v", name, value, err)
			}
			if i == 0 || name == filterLabel {
				clauses = append(clauses, nil)
			}
			clauses[len(clauses)-1] = append(clauses[len(clauses)-1], test)
		}
	}
	return func(one T) bool {
		holds := func(test func(T) bool) bool { return test(one) }
		return !slices.ContainsFunc(clauses, func(clause []func(T) bool) bool { return !slices.ContainsFunc(clause, holds) })
	}, nil
}

// decodeFilters reads both of Docker's forms, in which the values are a list or a set.
func decodeFilters(text string) (lists map[string][]string, _ error) {
	if len(text) > largestFilters {
		return nil, fmt.Errorf("they take more than %d bytes", largestFilters)
	}
	if json.Unmarshal([]byte(text), &lists) == nil {
		return lists, nil
	}
	var sets map[string]map[string]bool
	if json.Unmarshal([]byte(text), &sets) != nil {
		return nil, errors.New(`want JSON such as {"label": ["app=web"]}`)
	}
	lists = make(map[string][]string)
	for name, set := range sets {
		lists[name] = slices.Collect(maps.Keys(set))
	}
	return lists, nil
}

// by is a filter for which every value is valid.
func by[T any](matches func(one T, value string) bool) filter[T] {
	return func(value string) (func(T) bool, error) {
		return func(one T) bool { return matches(one, value) }, nil
	}
}

// byWord is a filter with a fixed set of values.
func byWord[T any](word func(T) string, valid ...string) filter[T] {
	return func(value string) (func(T) bool, error) {
		if !slices.Contains(valid, value) {
			return nil, fmt.Errorf("want one of %s", strings.Join(valid, ", "))
		}
		return func(one T) bool { return word(one) == value }, nil
	}
}

// foldsUnicode matches a regular expression that ignores case and has characters beyond ASCII. The parser visits every
// character of such a range, so a few kilobytes like "(?i)[B-\x{1e942}]" would take seconds.
var foldsUnicode = regexp.MustCompile(`(?s)\(\?[msU-]*i.*([^[:ascii:]]|\\[pP]|\\x\{)`)

// byPattern is a filter whose values are regular expressions.
func byPattern[T any](texts func(T) []string) filter[T] {
	return func(value string) (func(T) bool, error) {
		if foldsUnicode.MatchString(value) {
			return nil, errors.New("an expression that ignores case may have only ASCII characters")
		}
		parsed, err := syntax.Parse(value, syntax.Perl)
		if err != nil {
			return nil, err
		}
		if compiledSize(parsed) > shortPattern+2*len(value) {
			return nil, errors.New("the expression is too large once its repeats and character classes are written out")
		}
		pattern, err := regexp.Compile(value)
		return func(one T) bool { return slices.ContainsFunc(texts(one), pattern.MatchString) }, err
	}
}

// compiledSize estimates the size of an expression's program, in instructions and characters. A counted repeat is compiled
// into copies, and the parser limits their number to 1,000.
func compiledSize(re *syntax.Regexp) int {
	size := max(1, len(re.Rune))
	if re.Op == syntax.OpCharClass {
		size = 1 + len(re.Rune)/16 // copies share the ranges, so only a Unicode class weighs much
	}
	if len(re.Sub) > 0 {
		size = 0
	}
	for _, sub := range re.Sub {
		size += compiledSize(sub)
	}
	if re.Op == syntax.OpRepeat {
		size *= max(1, re.Min, re.Max)
	}
	return size + min(1, len(re.Sub))
}

// hasLabel matches KEY or KEY=VALUE.
func hasLabel(labels map[string]string, text string) bool {
	name, want, withValue := strings.Cut(text, "=")
	value, has := labels[name]
	return has && (!withValue || value == want)
}

// hasImage matches the name with which the container was created. Without a tag it matches all tags.
func (c *container) hasImage(name string) bool {
	image := c.listing.Image
	return image == name || image+":latest" == name || strings.HasPrefix(image, name+":")
}

func (s *snapshot) containerFilters() map[string]filter[*container] {
	byAge := func(sign int) filter[*container] {
		return func(name string) (func(*container) bool, error) {
			other, err := s.find(name)
			return func(c *container) bool { return c.listing.Created.Compare(other.listing.Created) == sign }, err
		}
	}
	return map[string]filter[*container]{
		"id":        by(func(c *container, prefix string) bool { return strings.HasPrefix(c.id, prefix) }),
		"name":      byPattern(func(c *container) []string { return []string{c.listing.Name, "/" + c.listing.Name} }),
		filterLabel: by(func(c *container, label string) bool { return hasLabel(c.labels, label) }),
		"status":    byWord(func(c *container) string { return c.state }, stateRunning, statePaused, "created", "restarting", "removing", "exited", "dead"),
		"health":    byWord(func(c *container) string { return c.health }, healthNone, healthStarting, healthHealthy, healthUnhealthy),
		"ancestor":  by((*container).hasImage),
		"network":   s.byNetwork,
		"expose":    byExposed,
		"before":    byAge(-1),
		"since":     byAge(+1),
	}
}

// byNetwork selects all containers of a network. The network may have another name in each runtime.
func (s *snapshot) byNetwork(name string) (func(*container) bool, error) {
	found := s.findNetworks(name)
	named := func(a attachment) bool {
		return slices.ContainsFunc(found, func(n network) bool { return n.ID == a.network.ID })
	}
	return func(c *container) bool { return slices.ContainsFunc(c.attachments, named) }, nil
}

func byExposed(text string) (func(*container) bool, error) {
	ports, protocol, _ := strings.Cut(text, "/")
	from, to, _ := strings.Cut(ports, "-")
	first, firstErr := strconv.ParseUint(from, 10, 16)
	last, lastErr := strconv.ParseUint(cmp.Or(to, from), 10, 16)
	if firstErr != nil || lastErr != nil {
		return nil, errors.New("want PORT[-PORT][/PROTOCOL]")
	}
	within := func(p cnm.Port) bool {
		return netstate.Protocol(p.Protocol).String() == cmp.Or(protocol, "tcp") && uint64(p.Port) >= first && uint64(p.Port) <= last
	}
	return func(c *container) bool { return slices.ContainsFunc(c.listing.Exposed, within) }, nil
}

func networkFilters() map[string]filter[network] {
	return map[string]filter[network]{
		"id":        by(func(n network, prefix string) bool { return strings.HasPrefix(n.id(), prefix) }),
		"name":      byPattern(func(n network) []string { return []string{n.name} }),
		filterLabel: by(func(n network, label string) bool { return hasLabel(n.Labels, label) }),
		"driver":    by(func(n network, driver string) bool { return n.Driver == driver }),
		"scope":     by(func(_ network, scope string) bool { return scope == networkScope }),
		"type":      byWord(func(network) string { return "custom" }, "custom", "builtin"),
	}
}

func eventFilters() map[string]filter[event] {
	return map[string]filter[event]{
		"type":  by(func(_ event, kind string) bool { return kind == eventType }),
		"scope": by(func(_ event, scope string) bool { return scope == eventScope }),
		"event": by(func(e event, action string) bool {
			return e.action == action || strings.HasPrefix(e.action, action+":")
		}),
		"container": by(func(e event, name string) bool {
			return strings.HasPrefix(e.of.id, name) || strings.HasPrefix(e.of.listing.Name, name)
		}),
		"image":     by(func(e event, image string) bool { return e.of.hasImage(image) }),
		filterLabel: by(func(e event, label string) bool { return hasLabel(e.of.labels, label) }),
	}
}
