package multihost

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// container is an entry of a host's list of containers.
type container struct {
	host     *host
	id, name string
	labels   map[string]string
	entry    object
}

func (c container) isRunning() bool { return field[string](c.entry, "State") == "running" }

// These match the names and IDs that Docker allows. Neither can have an "@".
var (
	validName = regexp.MustCompile(`^\w[\w.-]*$`)
	validID   = regexp.MustCompile(`^[0-9a-f]+$`)
)

// readContainers returns the containers that one host lists at a URI. One without a valid name is named after its ID.
func (h *host) readContainers(ctx context.Context, uri string) ([]container, error) {
	entries, err := get[[]object](ctx, h, uri)
	if err != nil {
		return nil, err
	}

	var containers []container
	for _, entry := range entries {
		c := container{
			host:   h,
			id:     field[string](entry, "Id"),
			labels: field[map[string]string](entry, "Labels"),
			entry:  entry,
		}
		if !validID.MatchString(c.id) {
			return nil, fmt.Errorf("it lists a container with the invalid ID %.80q", c.id)
		}

		// Besides "/NAME", Docker lists a "/OTHER/ALIAS" for each link to the container, which validName refuses.
		c.name = c.id
		for _, name := range field[[]string](entry, "Names") {
			if name = strings.TrimPrefix(name, "/"); validName.MatchString(name) {
				c.name = name
			}
		}
		containers = append(containers, c)
	}
	return containers, nil
}

// readContainers returns the containers that the hosts list at a URI, and records which host has claimed which ID.
func (d *Docker) readContainers(ctx context.Context, uri string) ([]container, error) {
	lists, err := askAll(ctx, d, func(ctx context.Context, h *host) ([]container, error) {
		return h.readContainers(ctx, uri)
	})
	containers := slices.Concat(lists...)

	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range containers {
		if !slices.Contains(d.claims[c.id], c.host) {
			d.claims[c.id] = append(d.claims[c.id], c.host)
		}
	}
	return containers, err
}

// listContainers answers "docker ps" with the containers of all hosts, under their display names.
func (d *Docker) listContainers(r *http.Request) (*http.Response, error) {
	query, err := parseListQuery(r)
	if err != nil {
		return nil, err
	}
	if _, err := d.currentIndex(r.Context()); err != nil { // loads the index, which displayName needs
		return nil, err
	}
	containers, err := d.readContainers(r.Context(), query.uri)
	if err != nil {
		return nil, err
	}

	endpoints := readEndpoints(r.Context(), containers)

	var matching []container
	for _, c := range containers {
		// Setting a field again drops other spellings of its key, so the client sees the values that were checked.
		name := d.displayName(c.host, c.name)
		setField(c.entry, "Id", c.id)
		setField(c.entry, "Labels", c.labels)
		setField(c.entry, "Names", []string{"/" + name})
		d.addListedPorts(c, endpoints[c.host])

		hasPorts, err := query.filters.matchesPorts(field[[]port](c.entry, "Ports"))
		if err != nil {
			return nil, err
		}
		hasName := matchesName(query.filters["name"], name, c.name)

		// Compose finds the containers of a service by their labels, so the hosts are not trusted with that filter.
		if hasPorts && hasName && hasLabels(c.labels, query.filters["label"]) && !d.isHidden(c) {
			matching = append(matching, c)
		}
	}

	if matching, err = d.selectByAge(r.Context(), matching, query); err != nil {
		return nil, err
	}

	entries := []object{}
	for _, c := range matching {
		entries = append(entries, c.entry)
	}
	return jsonReply(r, http.StatusOK, entries)
}

// isHidden reports whether the caller of New wants a container left out of lists, such as one on the wrong host.
func (d *Docker) isHidden(c container) bool {
	return d.config.Hides != nil && d.config.Hides(c.host.Name, c.labels)
}

// hasLabels reports whether labels satisfy all filters, each of which is KEY or KEY=VALUE.
func hasLabels(labels map[string]string, filters []string) bool {
	for _, filter := range filters {
		key, want, hasValue := strings.Cut(filter, "=")
		if value, ok := labels[key]; !ok || (hasValue && value != want) {
			return false
		}
	}
	return true
}

type volumeList struct{ Volumes []object }

// listVolumes lists each name once, even if several hosts have a volume of that name.
func (d *Docker) listVolumes(r *http.Request) (*http.Response, error) {
	lists, err := askAll(r.Context(), d, func(ctx context.Context, h *host) (volumeList, error) {
		return get[volumeList](ctx, h, r.URL.RequestURI())
	})
	if err != nil {
		return nil, err
	}

	merged := volumeList{Volumes: []object{}}
	seen := map[string]bool{}
	for _, list := range lists {
		for _, volume := range list.Volumes {
			if name := field[string](volume, "Name"); !seen[name] {
				seen[name] = true
				merged.Volumes = append(merged.Volumes, volume)
			}
		}
	}
	return jsonReply(r, http.StatusOK, merged)
}
