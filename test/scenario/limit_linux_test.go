package scenario

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/scenario/model"
)

// flood takes a container to its connection limit. Meanwhile its first connection must go on, its clients and neighbours must connect,
// and doctor must name it.
func (l *lab) flood(c model.Container) error {
	l.note("# %s opens connections until it is stopped", c.Name)
	h, source := l.host(c.Host), model.Source{Container: c.Name, Host: c.Host}
	open := l.fillLimit(l.route(model.Probe{From: source, Target: model.Target{Path: model.Egress}}), h.ConnectionLimit)
	defer func() {
		for _, conn := range open {
			_, _ = conn.(*net.TCPConn).SetLinger(0), conn.Close() // a reset frees its place at once
		}
	}()
	if len(open) > h.ConnectionLimit || len(open) < h.ConnectionLimit/4 { // earlier probes count too
		return fmt.Errorf("%s has opened %d connections, with a limit of %d", c.Name, len(open), h.ConnectionLimit)
	}
	if err := l.echo(open[0], l.ticket(func(string) {}), ticketSize, l.patience); err != nil {
		return fmt.Errorf("an open connection of %s at its limit: %w", c.Name, err)
	}
	var others []model.Probe
	for p, e := range l.expected {
		if p.From != source && e.Must && !p.DNS() {
			others = append(others, p)
		}
	}
	if err := allOf(l.sample(0, l.probes/2, others, l.expected), func(p model.Probe) error { return l.check(p, l.expected[p]) }); err != nil {
		return err
	}
	return l.await("doctor names "+c.Name, func(ctx context.Context) error {
		findings, err := h.api.Doctor(ctx)
		if !slices.ContainsFunc(findings, func(f httpapi.Finding) bool {
			return strings.Contains(f.Message, fmt.Sprintf("%q has reached its limit", c.Name))
		}) {
			err = errors.Join(err, errors.New("it does not"))
		}
		return err
	})
}

// fillLimit opens connections until attempts keep failing, or more than the limit are open.
func (l *lab) fillLimit(r route, limit int) (open []net.Conn) {
	const dialers, failures = 8, 4
	var mu sync.Mutex
	var group sync.WaitGroup
	for range dialers {
		group.Go(func() {
			for failed, exceeded := 0, false; failed < failures && !exceeded; failed++ {
				if conn, err := l.dial(r, time.Second/2); err == nil {
					mu.Lock()
					open = append(open, conn)
					failed, exceeded = -1, len(open) > limit
					mu.Unlock()
				}
			}
		})
	}
	group.Wait()
	return open
}

func TestWrittenConnectionLimit(t *testing.T) {
	kerneltest.NeedLong(t)
	t.Parallel()
	flood := model.Flood{Container: "a"}
	playWritten(t, []model.Host{{ConnectionLimit: 1000, BridgeNetfilter: true}}, []model.Step{
		model.Network{Name: "shop", Host: 1, IPv6: true}, web, backend("a", 1), backend("b", 1),
		model.Policy{Name: "office", Network: "shop", Host: 1, From: []string{model.Office, "app=b"}},
		model.Policy{Name: "out", Network: "shop", Host: 1, App: "a", Egress: true, Allow: []model.Destination{{To: model.Office}}},
		flood, model.Reboot{PowerLoss: true}, flood,
	}, newOptions(t))
}
