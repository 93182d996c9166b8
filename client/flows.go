package client

import (
	"context"
	"crypto/rand"
	"iter"
	"slices"
	"strconv"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// FlowFilter selects the flows to report. Fields with their zero value are ignored.
type FlowFilter struct {
	// Container selects flows whose source or destination is the container with this name or ID.
	Container string
	// For selects flows whose source or destination is a container with these labels.
	For map[string]string
	// Network selects flows whose source or destination is in the network with this name.
	Network string
	// Verdict is httpapi.FlowAllowed, FlowDropped or FlowAudited.
	Verdict string
	// Policy is the name of a policy, as NAME or NAME.NETWORK. It selects the flows whose verdict was decided by the
	// named policy.
	Policy string
	Port   uint16
	// Since omits flows whose most recent connection is older than this duration.
	Since time.Duration
	// After is the Cursor of an earlier report. Only flows that changed since then are returned.
	After string
	// Local limits the query to the daemon's own host.
	Local bool
}

func (r request) local(local bool) request {
	if !local {
		return r
	}
	return r.where("local", "true")
}

// Flows returns the traffic flows that the hosts have observed. A flow is reported if a policy gave a verdict on its
// packets, or if RecordFlows captured it.
//
// Flows fetches all pages of the report. The result's More field is therefore true only if new flows arrive faster than
// they can be read.
func (c *Client) Flows(ctx context.Context, f FlowFilter) (httpapi.FlowReport, error) {
	const maxPages = 100 // a safety limit, high enough to fetch a host's whole flow table
	all := []httpapi.Flow{}
	for page := 1; ; page++ {
		report, err := c.flowPage(ctx, f)
		all, f.After = append(all, report.Flows...), report.Cursor
		if err != nil || !report.More || page == maxPages {
			report.Flows = all
			report.Compact()
			return report, err
		}
	}
}

func (c *Client) flowPage(ctx context.Context, f FlowFilter) (httpapi.FlowReport, error) {
	r := get("flows").where("container", f.Container, "for", cnm.FormatSelector(f.For), "network", f.Network, "verdict", f.Verdict, "policy", f.Policy, "after", f.After)
	if f.Port != 0 {
		r = r.where("port", strconv.Itoa(int(f.Port)))
	}
	if f.Since != 0 {
		r = r.where("since", f.Since.String())
	}
	return ask[httpapi.FlowReport](ctx, c, r.local(f.Local))
}

// RecordFlows starts or renews a recording of containers' connections: on all hosts of the cluster or, if local is
// true, only on the daemon's host. It returns the status of each host, with Error set for a host that failed to record.
func (c *Client) RecordFlows(ctx context.Context, recording httpapi.FlowRecording, local bool) ([]httpapi.FlowHost, error) {
	return ask[[]httpapi.FlowHost](ctx, c, post(recording, "flows", "recordings").local(local))
}

// StopRecordingFlows stops the named recording. The flows it has captured are kept.
func (c *Client) StopRecordingFlows(ctx context.Context, name string, local bool) ([]httpapi.FlowHost, error) {
	return ask[[]httpapi.FlowHost](ctx, c, remove("flows", "recordings", name).local(local))
}

const (
	// followLease is the duration, in seconds, of each flow recording that FollowFlows requests. FollowFlows renews the
	// recording while it runs. If the client is killed, the hosts stop recording within this time.
	followLease = 20
	// followPause is how often FollowFlows polls a single host. In a cluster the interval is four times as long,
	// because reports pass through the cluster store.
	followPause = 250 * time.Millisecond
	// stopTime is the timeout for the request that stops the recording when FollowFlows ends.
	stopTime = 5 * time.Second
)

// FollowFlows yields a report of the flows observed so far, and then reports of new and changed flows until ctx is
// done. While it runs, the hosts record the connections of the containers that the filter selects. No such recording is
// started if the filter asks only for dropped or audited flows.
//
// An error in the first request ends the stream. Later errors are yielded and polling continues, so the stream survives
// a daemon restart.
func (c *Client) FollowFlows(ctx context.Context, f FlowFilter) iter.Seq2[httpapi.FlowReport, error] {
	return func(yield func(httpapi.FlowReport, error) bool) {
		follower := &follower{client: c, filter: f, recording: httpapi.FlowRecording{
			Name: "follow-" + rand.Text()[:8], Container: f.Container, For: f.For, Seconds: followLease,
		}}
		defer follower.stop(ctx)
		for first := true; ; first = false {
			report, err := follower.next(ctx)
			if ctx.Err() != nil || !yield(report, err) || (err != nil && first) {
				return
			}
			pause := followPause
			if len(report.Hosts) != 1 {
				pause *= 4
			}
			if report.More {
				pause /= 10
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(pause):
			}
		}
	}
}

type follower struct {
	client    *Client
	filter    FlowFilter
	recording httpapi.FlowRecording
	// asked is when the daemon was last asked to start or renew the flow recording.
	asked time.Time
	// refusals maps each host's ID to the error that it returned for the last recording request.
	refusals map[string]string
	// lapsed is true if a host no longer has the flow recording, for example because its daemon restarted.
	lapsed bool
}

func (f *follower) next(ctx context.Context) (httpapi.FlowReport, error) {
	records := f.filter.Verdict == "" || f.filter.Verdict == httpapi.FlowAllowed
	if records && (f.lapsed || time.Since(f.asked) > followLease*time.Second/3) {
		f.asked, f.lapsed = time.Now(), true
		hosts, err := f.client.RecordFlows(ctx, f.recording, f.filter.Local)
		if err != nil {
			return httpapi.FlowReport{}, err
		}
		f.lapsed, f.refusals = false, make(map[string]string)
		for _, h := range hosts {
			f.refusals[h.ID] = h.Error
		}
	}
	report, err := f.client.flowPage(ctx, f.filter)
	if err != nil {
		return report, err
	}
	f.filter.After = report.Cursor
	for i := range report.Hosts {
		h := &report.Hosts[i]
		if h.Error == "" && !slices.ContainsFunc(h.Recordings, func(r httpapi.FlowRecording) bool { return r.Name == f.recording.Name }) {
			h.Error = f.refusals[h.ID]
			f.lapsed = f.lapsed || h.Error == ""
		}
	}
	return report, nil
}

func (f *follower) stop(ctx context.Context) {
	if f.asked.IsZero() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTime)
	defer cancel()
	_, _ = f.client.StopRecordingFlows(ctx, f.recording.Name, f.filter.Local) // on failure, the recording expires by itself
}
