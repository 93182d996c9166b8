package multihost

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// filters holds the values of a request's filters, by name.
type filters map[string][]string

// parseFilters returns the filters of a query.
func parseFilters(query url.Values) (filters, error) {
	var encoded object
	if err := json.Unmarshal([]byte(cmp.Or(query.Get("filters"), "{}")), &encoded); err != nil {
		return nil, errorf(http.StatusBadRequest, "invalid filter: %v", err)
	}

	parsed := filters{}
	for name := range encoded { // Docker's API accepts both a list and a set
		asSet := field[map[string]bool](encoded, name)
		parsed[name] = slices.AppendSeq(field[[]string](encoded, name), maps.Keys(asSet))
	}
	return parsed, nil
}

// encodeInto returns the URI of a path, with a query whose filters are f.
func (f filters) encodeInto(path string, query url.Values) string {
	sets := map[string]map[string]bool{}
	for name, values := range f {
		sets[name] = map[string]bool{}
		for _, value := range values {
			sets[name][value] = true
		}
	}
	encoded, _ := json.Marshal(sets) // it has only strings

	query = maps.Clone(query)
	query.Set("filters", string(encoded))
	return path + "?" + query.Encode()
}

// listQuery is a request for a list of containers, divided into the parts that each host can answer and those that
// apply to the merged list.
type listQuery struct {
	// uri is the request for each host.
	uri string
	// filters has all filters of the request.
	filters filters
	// limit is the number of the newest containers to list, or 0 for all.
	limit int
}

func parseListQuery(r *http.Request) (listQuery, error) {
	query := r.URL.Query()
	parsed, err := parseFilters(query)
	if err != nil {
		return listQuery{}, err
	}

	limit, err := strconv.Atoi(cmp.Or(query.Get("limit"), "0"))
	if err != nil {
		return listQuery{}, errorf(http.StatusBadRequest, "invalid limit %q", query.Get("limit"))
	}
	query.Del("limit")
	if limit > 0 { // as in Docker, a limit includes the stopped containers
		query.Set("all", "1")
	}

	// A host knows neither NAME@HOST, nor the ports that dnet publishes, nor the containers of other hosts.
	forHosts := maps.Clone(parsed)
	for _, name := range []string{"name", "publish", "expose", "since", "before"} {
		delete(forHosts, name)
	}

	return listQuery{uri: forHosts.encodeInto(r.URL.Path, query), filters: parsed, limit: max(limit, 0)}, nil
}

// matchesName reports whether one of a container's names matches one of the patterns of the filter "name".
func matchesName(patterns []string, names ...string) bool {
	for _, pattern := range patterns {
		for _, name := range names {
			// Docker also tries the name with its leading slash, and lets a malformed pattern match nothing.
			matchesPlain, _ := regexp.MatchString(pattern, name)
			matchesWithSlash, _ := regexp.MatchString(pattern, "/"+name)
			if matchesPlain || matchesWithSlash {
				return true
			}
		}
	}
	return len(patterns) == 0
}

// matchesPorts reports whether one of a container's ports satisfies the filter "publish" or "expose", if there is one.
func (f filters) matchesPorts(ports []port) (bool, error) {
	matches := len(f["publish"])+len(f["expose"]) == 0

	for _, name := range []string{"publish", "expose"} {
		for _, value := range f[name] {
			numbers, protocol, _ := strings.Cut(value, "/")
			from, to, _ := strings.Cut(numbers, "-")
			first, firstErr := strconv.Atoi(from)
			last, lastErr := strconv.Atoi(cmp.Or(to, from))
			if firstErr != nil || lastErr != nil {
				return false, errorf(http.StatusBadRequest, "invalid filter %s=%s: want PORT[-PORT][/PROTOCOL]", name, value)
			}

			matches = matches || slices.ContainsFunc(ports, func(p port) bool {
				number := p.PrivatePort
				if name == "publish" {
					number = p.PublicPort
				}
				return p.Type == cmp.Or(protocol, "tcp") && first <= number && number <= last
			})
		}
	}
	return matches, nil
}

// selectByAge sorts containers with the newest first, and applies the filters "since" and "before", and the limit.
func (d *Docker) selectByAge(ctx context.Context, containers []container, q listQuery) ([]container, error) {
	compare := func(a, b container) int { return cmp.Compare(a.createdSecond(), b.createdSecond()) }
	if q.limit > 0 || len(q.filters["since"])+len(q.filters["before"]) > 0 {
		compare = newAgeComparison(ctx)
	}

	for name, wantedSign := range map[string]int{"since": 1, "before": -1} {
		for _, reference := range q.filters[name] {
			bound, err := d.findContainer(ctx, reference, exactReplica)
			if err != nil {
				return nil, err
			}
			containers = filter(containers, func(c container) bool { return compare(c, bound) == wantedSign })
		}
	}

	if q.limit > 0 || !d.config.KeepsHostOrder {
		slices.SortStableFunc(containers, func(a, b container) int { return compare(b, a) })
	}
	if q.limit > 0 && len(containers) > q.limit {
		containers = containers[:q.limit]
	}
	return containers, nil
}

func (c container) createdSecond() int64 { return field[int64](c.entry, "Created") }

// newAgeComparison returns a function that compares the exact creation times of two containers. A list has only whole
// seconds, so the function inspects the containers that were created in the same second.
func newAgeComparison(ctx context.Context) func(a, b container) int {
	exact := map[string]time.Time{} // by ID
	readExact := func(c container) time.Time {
		if _, isKnown := exact[c.id]; !isKnown {
			ctx, cancel := context.WithTimeout(ctx, answerTime)
			defer cancel()

			details, _ := get[struct{ Created time.Time }](ctx, c.host, "/containers/"+c.id+"/json") // it may be gone
			exact[c.id] = details.Created
		}
		return exact[c.id]
	}

	return func(a, b container) int {
		if order := cmp.Compare(a.createdSecond(), b.createdSecond()); order != 0 || a.id == b.id {
			return order
		}
		return readExact(a).Compare(readExact(b))
	}
}

// localizeEventFilters returns the URI of a request for events, in which the host's own NAME@HOST has become NAME. The
// names of other hosts stay, and match nothing there.
func (h *host) localizeEventFilters(r *http.Request, given filters) string {
	localized := maps.Clone(given)
	for _, name := range given["container"] {
		if plain, isOwn := strings.CutSuffix(name, h.qualify("")); isOwn {
			localized["container"] = append(slices.Clip(localized["container"]), plain)
		}
	}
	return localized.encodeInto(r.URL.Path, r.URL.Query())
}
