package engine

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/feature/policy/flows"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file has what a program needs to confine a job: its allow-list, its bandwidth, and what it has sent.

// WithEgress gives the container an allow-list, or adds destinations to the list of an earlier option.
func WithEgress(allow ...string) ContainerOption {
	return func(draft *ContainerDraft) error {
		list, err := cnm.ParseAllowList(allow)
		if err != nil {
			return err
		}

		if earlier := draft.Sandbox.AllowList; earlier != nil {
			list.Egress.Allow = append(earlier.Egress.Allow, list.Egress.Allow...)
		}
		draft.Sandbox.AllowList = list
		return nil
	}
}

// WithBandwidth limits the bits per second that the container receives and sends through an endpoint. Zero means no limit.
func WithBandwidth(receive, send uint64) EndpointOption {
	return func(draft *Endpoint) error {
		if draft.Options == nil {
			draft.Options = make(map[string]string)
		}

		for key, rate := range map[string]uint64{linkoption.OptIngress: receive, linkoption.OptEgress: send} {
			if delete(draft.Options, key); rate > 0 {
				draft.Options[key] = strconv.FormatUint(rate, 10)
			}
		}
		return nil
	}
}

// SetEgress replaces the container's allow-list, or gives it one. It then ends the open connections that the list does not allow.
func (c *Container) SetEgress(ctx context.Context, allow ...string) (err error) {
	e := c.engine
	defer e.begin("set allow-list")(&err)
	defer func() { err = named(fmt.Sprintf("set the allow-list of container %q", c.ID()), err) }()

	list, err := cnm.ParseAllowList(allow)
	if err != nil {
		return err
	}

	var reset func(context.Context) error
	err = e.core.EditSandbox(ctx, c.sandbox.ID, func(_ *cnm.View, was *cnm.Sandbox) (*cnm.Change, error) {
		is := *was
		is.AllowList, reset = list, e.Egress.PrepareReset(was.ID)
		return &cnm.Change{Sandboxes: []cnm.Pair[cnm.Sandbox]{{Was: was, Is: &is}}}, is.Check()
	})
	if err != nil {
		return err
	}

	// The list is in force, so a context that ends now must not leave the connections open.
	return reset(context.WithoutCancel(ctx))
}

// Statistics returns the sums of the counters of the container's interfaces.
func (c *Container) Statistics(ctx context.Context) (sum kernel.Statistics, _ error) {
	if c.engine.View().Sandbox(c.sandbox.ID) == nil {
		return sum, cnm.E(fmt.Sprintf("statistics of container %q", c.ID()), NotFound, errors.New("it has been deleted"))
	}

	byInterface, err := c.engine.InterfaceStatistics(ctx, c.sandbox.ID)
	for _, one := range byInterface {
		sum.RxBytes, sum.RxPackets = sum.RxBytes+one.RxBytes, sum.RxPackets+one.RxPackets
		sum.TxBytes, sum.TxPackets = sum.TxBytes+one.TxBytes, sum.TxPackets+one.TxPackets
	}
	return sum, err
}

// Flow aggregates a container's connections to one destination.
type Flow = flows.Flow

// Flows returns the connections and refused lookups that the container has started. The engine must record flows, as one
// from OpenForProgram does.
func (c *Container) Flows(ctx context.Context) ([]Flow, error) {
	found, err := c.engine.Flows.Of(ctx, c.sandbox)
	return found, named(fmt.Sprintf("flows of container %q", c.ID()), err)
}

// DescribeFlow returns a line for a flow to a name or an address. The protocol is zero for a DNS lookup.
func DescribeFlow(to string, protocol uint8, port uint16, isDenied bool) string {
	switch p := netstate.Protocol(protocol); {
	case p == 0:
		to += " (DNS)"
	case netstate.HasPorts(p):
		to = net.JoinHostPort(to, strconv.Itoa(int(port))) + "/" + p.String()
	default:
		to += " (" + p.String() + ")"
	}

	if isDenied {
		return to + " denied"
	}
	return to + " allowed"
}
