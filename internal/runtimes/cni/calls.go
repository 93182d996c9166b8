package cni

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/apiconn"
)

// calls makes the REST API calls that the plugin needs, to a daemon or to an in-process engine. The plugin does not use
// package client, because initialising that package takes longer than the daemon takes to answer.
type calls struct {
	place apiconn.Place
	// own is the in-process engine. If it is nil, requests go to the daemon at the address in the place field.
	own Engine
}

// call makes one API request and returns the decoded response. The "in" parameter points to the request body, or is nil
// if there is no body.
func call[T any](ctx context.Context, c calls, method string, query url.Values, in any, path ...string) (out T, err error) {
	if c.own != nil {
		answer, err := c.own.Answer(ctx, method, path, query, in)
		if answer != nil && err == nil {
			out = answer.(T)
		}
		return out, err
	}
	target := ""
	for _, element := range path {
		target += "/" + apiconn.Escape(element)
	}
	if len(query) > 0 {
		target += "?" + query.Encode()
	}
	var body []byte
	if in != nil {
		if body, err = json.Marshal(in); err != nil {
			return out, err
		}
	}
	answer, err := c.place.Ask(ctx, method, target, body)
	if err != nil {
		return out, err
	}
	_, isHealth := any(out).(httpapi.Health)
	if answer.Code >= 400 && (answer.Code != 503 || !isHealth) { // an unhealthy daemon's report is not an error
		return out, answer.Error()
	}
	if len(answer.Text) == 0 {
		return out, nil
	}
	if err := json.Unmarshal(answer.Text, &out); err != nil {
		return out, cnm.E(method+" "+target, cnm.Internal, fmt.Errorf("the answer cannot be read: %w", err))
	}
	return out, nil
}

// tell makes an API request that has no body, and discards the response.
func tell(ctx context.Context, c calls, method string, query url.Values, path ...string) error {
	_, err := call[json.RawMessage](ctx, c, method, query, nil, path...)
	return err
}

// forced returns the query parameters for a forced deletion.
func forced() url.Values { return url.Values{"force": {"true"}} }

func (c calls) health(ctx context.Context) (httpapi.Health, error) {
	return call[httpapi.Health](ctx, c, "GET", nil, nil, "health")
}

func (c calls) getNetwork(ctx context.Context, network string) (httpapi.Network, error) {
	return call[httpapi.Network](ctx, c, "GET", nil, nil, "networks", network)
}

func (c calls) listNetworks(ctx context.Context) ([]httpapi.Network, error) {
	return call[[]httpapi.Network](ctx, c, "GET", nil, nil, "networks")
}

func (c calls) createNetwork(ctx context.Context, network httpapi.NetworkCreate) (id string, err error) {
	return call[string](ctx, c, "POST", nil, &network, "networks")
}

func (c calls) deleteNetwork(ctx context.Context, id string) error {
	return tell(ctx, c, "DELETE", nil, "networks", id)
}

func (c calls) connect(ctx context.Context, network string, want httpapi.NetworkConnect) (httpapi.Endpoint, error) {
	return call[httpapi.Endpoint](ctx, c, "POST", nil, &want, "networks", network, "connect")
}

// listEndpoints lists the endpoints that have all the labels, each given as key or key=value.
func (c calls) listEndpoints(ctx context.Context, labels ...string) ([]httpapi.Endpoint, error) {
	return call[[]httpapi.Endpoint](ctx, c, "GET", url.Values{"label": labels}, nil, "endpoints")
}

func (c calls) deleteEndpoint(ctx context.Context, id string, query url.Values) error {
	return tell(ctx, c, "DELETE", query, "endpoints", id)
}

// listSandboxes lists the sandboxes that match the query, or all if it is nil.
func (c calls) listSandboxes(ctx context.Context, query url.Values) ([]httpapi.Sandbox, error) {
	return call[[]httpapi.Sandbox](ctx, c, "GET", query, nil, "sandboxes")
}

func (c calls) deleteSandbox(ctx context.Context, id string) error {
	return tell(ctx, c, "DELETE", forced(), "sandboxes", id)
}

func (c calls) repair(ctx context.Context, query url.Values) (httpapi.RepairReport, error) {
	return call[httpapi.RepairReport](ctx, c, "POST", query, nil, "repair")
}
