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

// FlowFilter selects flows. Zero fields select all.
type FlowFilter struct {
	// Container is the name or ID of either end, For has its labels, and Network is its network's name.
	Container string
	For       map[string]string
	Network   string
	// Verdict is httpapi.FlowAllowed, FlowDropped or FlowAudited.
	Verdict string
	// Policy is NAME or NAME.NETWORK.
	Policy string
	Port   uint16
	// Since leaves out flows whose last connection is older.
	Since time.Duration
	// After is the Cursor of an earlier report.
	After string
	// Local asks no other host.
	Local bool
}

func (r request) local(local bool) request {
	if !local {
		return r
	}
	return r.where("local", "true")
}

// Flows returns what the hosts have seen: the verdicts of policies, and the connections of recordings. More is set only if new flows
// come faster than they can be read.
func (c *Client) Flows(ctx context.Context, f FlowFilter) (httpapi.FlowReport, error) {
	const mostPages = 100 // more than a host's full table takes
	all := []httpapi.Flow{}
	for page := 1; ; page++ {
		report, err := c.flowPage(ctx, f)
		if all, f.After = append(all, report.Flows...), report.Cursor; err != nil || !report.More || page == mostPages {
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

// RecordFlows starts or renews a recording, on all hosts unless local is set. Hosts that do not record have an Error.
func (c *Client) RecordFlows(ctx context.Context, recording httpapi.FlowRecording, local bool) ([]httpapi.FlowHost, error) {
	return ask[[]httpapi.FlowHost](ctx, c, post(recording, "flows", "recordings").local(local))
}

// StopRecordingFlows ends the recording of a name. What it has seen stays.
func (c *Client) StopRecordingFlows(ctx context.Context, name string, local bool) ([]httpapi.FlowHost, error) {
	return ask[[]httpapi.FlowHost](ctx, c, remove("flows", "recordings", name).local(local))
}

const (
	// followLease is how long the hosts go on recording for a follower that was killed, in seconds.
	followLease = 20
	// followPause is the time between two reports of one host; those of a cluster pass through its store, and take four times that.
	followPause = 250 * time.Millisecond
	// stopTime bounds the request that ends a follower's recording.
	stopTime = 5 * time.Second
)

// FollowFlows returns a report of what has been seen, and then reports of what has changed, until ctx is done. Meanwhile the connections
// of the containers that the filter selects are recorded, unless it wants only drops or audits. An error of the first request ends it. Later
// ones do not, unless the caller stops: a daemon that restarts is asked again.
func (c *Client) FollowFlows(ctx context.Context, f FlowFilter) iter.Seq2[httpapi.FlowReport, error] {
	return func(yield func(httpapi.FlowReport, error) bool) {
		follower := &follower{client: c, filter: f, recording: httpapi.FlowRecording{
			Name: "follow-" + rand.Text()[:8], Container: f.Container, For: f.For, Seconds: followLease,
		}}
		defer follower.stop(ctx)
		for first := true; ; first = false {
			report, err := follower.next(ctx)
			if ctx.Err() != nil || !yield(report, err) || err != nil && first {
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
	// asked is when the recording was last requested, and refusals are the hosts' errors then, by their IDs.
	asked    time.Time
	refusals map[string]string
	// lapsed says that a host lacks the recording, as after a restart.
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
	_, _ = f.client.StopRecordingFlows(ctx, f.recording.Name, f.filter.Local) // otherwise its lease ends it
}
