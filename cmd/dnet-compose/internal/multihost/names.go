package multihost

import (
	"context"
	"net/http"
	"slices"
	"strings"
)

// shortIDLength is the length of an ID as Docker prints it.
const shortIDLength = 12

// replicaRule says how to resolve a name that replicas on several hosts share.
type replicaRule int

const (
	// exactReplica refuses the name as ambiguous.
	exactReplica replicaRule = iota
	// anyReplica takes the first replica that runs or, if none does, the first.
	anyReplica
)

// refreshIndex lists all containers of all hosts, and caches the result in d.index.
func (d *Docker) refreshIndex(ctx context.Context) ([]container, error) {
	containers, err := d.readContainers(ctx, "/containers/json?all=1")
	if err != nil {
		return nil, err
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.index = append([]container{}, containers...) // never nil, which would mean that it has not been read
	return d.index, nil
}

// currentIndex returns the index, and reads it first if there is none.
func (d *Docker) currentIndex(ctx context.Context) ([]container, error) {
	d.mu.Lock()
	index := d.index
	d.mu.Unlock()

	if index == nil {
		return d.refreshIndex(ctx)
	}
	return index, nil
}

// hostsOf returns the hosts on which the project places a container of this name, or nil if the name is not the
// project's.
func (d *Docker) hostsOf(name string) []string {
	if d.config.HostsOf == nil {
		return nil
	}
	return d.config.HostsOf(name)
}

func (h *host) qualify(name string) string { return name + "@" + h.alias }

// displayName returns NAME@HOST for a container, or just NAME if that can mean no other host's container.
func (d *Docker) displayName(h *host, name string) string {
	if expectedHosts := d.hostsOf(name); len(expectedHosts) > 0 {
		if slices.Equal(expectedHosts, []string{h.Name}) {
			return name
		}
		return h.qualify(name)
	}

	// The container is not the project's, so only the index tells whether another host has the name too.
	d.mu.Lock()
	defer d.mu.Unlock()
	if slices.ContainsFunc(d.index, func(c container) bool { return c.name == name && c.host != h }) {
		return h.qualify(name)
	}
	return name
}

// findContainer returns the one container that a reference means: an ID, the start of an ID, a name or a NAME@HOST.
func (d *Docker) findContainer(ctx context.Context, reference string, rule replicaRule) (container, error) {
	d.mu.Lock()
	index := d.index
	d.mu.Unlock()

	// The cached index will do for a full ID. A name needs a fresh one, because it can pass to another container.
	// One of the project's names, such as "db", counts as a name even if a host lists it as an ID.
	matches := filter(index, func(c container) bool { return c.id == reference })
	isKnownID := len(matches) > 0 && d.hostsOf(reference) == nil
	if !isKnownID {
		index, err := d.refreshIndex(ctx)
		if err != nil {
			return container{}, err
		}
		if matches, err = d.matchReference(index, reference, rule); err != nil {
			return container{}, err
		}
	}

	switch len(matches) {
	case 0:
		return container{}, errorf(http.StatusNotFound, "No such container: %s", reference)
	case 1:
		return matches[0], d.checkClaims(matches[0].id)
	}
	return container{}, errorf(http.StatusBadRequest, "%s is ambiguous; use one of: %s", reference, qualifiedNames(matches))
}

// matchReference returns the containers that a reference may mean. It tries, in this order: NAME@HOST, the name of one
// of the project's containers, the start of an ID, and any other name.
func (d *Docker) matchReference(index []container, reference string, rule replicaRule) ([]container, error) {
	if strings.Contains(reference, "@") {
		return filter(index, func(c container) bool { return c.host.qualify(c.name) == reference }), nil
	}

	named := filter(index, func(c container) bool { return c.name == reference })
	if expectedHosts := d.hostsOf(reference); len(expectedHosts) > 0 {
		return matchPlaced(named, expectedHosts, rule)
	}

	// Unlike in Docker, a name that imitates a printed ID does not take precedence over that ID.
	byID := filter(index, func(c container) bool { return strings.HasPrefix(c.id, reference) })
	isPrintedID := len(byID) > 0 && len(reference) >= shortIDLength
	if isPrintedID || len(named) == 0 {
		return byID, nil
	}

	someHostIsMissing := d.config.Incomplete || d.Err() != nil
	if someHostIsMissing {
		return nil, errorf(http.StatusBadRequest,
			"a host that does not answer may also have a container %s; use: %s", reference, qualifiedNames(named))
	}
	return named, nil
}

// matchPlaced narrows containers of one name down to those on the hosts where the project places that name. It fails if
// only other hosts have such a container.
func matchPlaced(named []container, expectedHosts []string, rule replicaRule) ([]container, error) {
	placed := filter(named, func(c container) bool { return slices.Contains(expectedHosts, c.host.Name) })
	if len(placed) == 0 && len(named) > 0 {
		return nil, errorf(http.StatusBadRequest, "container %s belongs on %s, and was not found there; other hosts have: %s",
			named[0].name, strings.Join(expectedHosts, ", "), qualifiedNames(named))
	}

	if rule == exactReplica || len(placed) <= 1 {
		return placed, nil
	}
	if running := filter(placed, container.isRunning); len(running) > 0 {
		return running[:1], nil
	}
	return placed[:1], nil
}

// checkClaims refuses an ID that several hosts have listed. IDs are random, so one of these hosts lies.
func (d *Docker) checkClaims(id string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if hosts := d.claims[id]; len(hosts) > 1 {
		return errorf(http.StatusBadGateway, "both %s and %s claim container %.12s", hosts[0].Name, hosts[1].Name, id)
	}
	return nil
}

func qualifiedNames(containers []container) string {
	var names []string
	for _, c := range containers {
		names = append(names, c.host.qualify(c.name))
	}
	return strings.Join(names, ", ")
}

func filter(containers []container, keep func(container) bool) []container {
	var kept []container
	for _, c := range containers {
		if keep(c) {
			kept = append(kept, c)
		}
	}
	return kept
}
