package multihost

import (
	"fmt"
	"net/http"
	"path"
	"strings"
)

// sendToContainer forwards a request for /containers/REFERENCE/ACTION to the host that has the container, with the
// container's ID in place of the reference.
func (d *Docker) sendToContainer(r *http.Request, reference, action string) (*http.Response, error) {
	// Replicas on different hosts have the same name. Any of them will do for a read, and for "docker exec", whose
	// command is meant to run once. Other requests, such as "stop", would change one replica and miss the rest, so
	// exactReplica refuses a shared name as ambiguous.
	rule := exactReplica
	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
	if isRead || action == "exec" {
		rule = anyReplica
	}

	c, err := d.findContainer(r.Context(), reference, rule)
	if err != nil {
		return nil, err
	}

	request := r.Clone(r.Context())
	request.URL.Path = path.Join(versionPrefix.FindString(r.URL.Path), "/containers", c.id, action)
	request.URL.RawPath = "" // it is the escaped form of the old path
	reply, err := c.host.send(request)
	if err != nil {
		return nil, err
	}

	// The replies to "docker inspect" and "docker stats" contain the container's name, which must be the one that
	// "docker ps" shows: NAME@HOST for a replica. Later requests about an exec have only its ID, so its host is noted.
	switch {
	case action == "json" && reply.StatusCode == http.StatusOK:
		return d.rewriteDetails(r, c, reply)
	case action == "stats" && reply.StatusCode == http.StatusOK:
		return d.renameStats(c, reply), nil
	case action == "exec" && reply.StatusCode == http.StatusCreated:
		return d.recordExec(r, c.host, reply)
	}
	return reply, nil
}

// rewriteDetails edits the reply to "docker inspect", so that it shows the same ID, display name and published ports as
// the merged list of containers.
func (d *Docker) rewriteDetails(r *http.Request, c container, reply *http.Response) (*http.Response, error) {
	var details object
	if err := decodeReply(reply, &details); err != nil {
		return nil, fmt.Errorf("%s: %w", c.host.Name, err)
	}

	if name := strings.TrimPrefix(field[string](details, "Name"), "/"); validName.MatchString(name) {
		c.name = name // it may have been renamed
	}
	setField(details, "Id", c.id)
	setField(details, "Name", "/"+d.displayName(c.host, c.name))
	addInspectedPorts(r.Context(), c, details)
	return jsonReply(r, reply.StatusCode, details)
}

// recordExec remembers which host has created an exec instance, for sendToExec. It consumes the host's reply, and
// returns one with the same ID.
func (d *Docker) recordExec(r *http.Request, h *host, reply *http.Response) (*http.Response, error) {
	var created struct {
		ID string `json:"Id"`
	}
	if err := decodeReply(reply, &created); err != nil {
		return nil, fmt.Errorf("%s: %w", h.Name, err)
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	// By repeating the ID of another host's exec, a host would receive that exec's input.
	if d.execs[created.ID] != nil || !validID.MatchString(created.ID) {
		return nil, fmt.Errorf("%s: the ID of its new exec is invalid or in use", h.Name)
	}
	d.execs[created.ID] = h
	return jsonReply(r, reply.StatusCode, created)
}

func (d *Docker) sendToExec(r *http.Request, id string) (*http.Response, error) {
	d.mu.Lock()
	h := d.execs[id]
	d.mu.Unlock()

	if h == nil {
		return nil, errorf(http.StatusNotFound, "No such exec instance: %s", id)
	}
	return h.send(r)
}

// commit creates an image on the host of a container.
func (d *Docker) commit(r *http.Request) (*http.Response, error) {
	query := r.URL.Query()
	if query.Get("container") == "" {
		return nil, errorf(http.StatusBadRequest, "the request names no container")
	}
	c, err := d.findContainer(r.Context(), query.Get("container"), exactReplica)
	if err != nil {
		return nil, err
	}

	query.Set("container", c.id)
	request := r.Clone(r.Context())
	request.URL.RawQuery = query.Encode()
	reply, err := c.host.send(request)
	if err != nil {
		return nil, err
	}

	if reply.StatusCode == http.StatusCreated && d.config.Committed != nil {
		d.config.Committed(c.host.Name)
	}
	return reply, nil
}
