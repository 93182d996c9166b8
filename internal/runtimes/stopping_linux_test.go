package runtimes

import (
	"fmt"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func (h *dockerHost) signal(name string, number int, at time.Time) {
	h.api.events <- fmt.Sprintf("kill %s %d %d", name, number, at.UnixNano())
}

func TestOnlyTheStopSignalStops(t *testing.T) {
	const hup, quit, kill, term, systemdHalt = 1, 3, 9, 15, 37
	for _, c := range []struct {
		config       string
		other, stops int
	}{
		{``, hup, term}, {``, quit, kill}, {`"StopSignal": "SIGQUIT",`, term, quit}, {`"StopSignal": "1",`, quit, hup},
		{`"StopSignal": "SIGRTMIN+3",`, hup, systemdHalt},
	} {
		t.Run(fmt.Sprint(c.stops), func(t *testing.T) {
			h, before := newDockerHost(t), time.Now()
			h.config = c.config
			h.run("www")
			h.awaitReady(1)
			h.awaitSettings("www")
			h.signal("www", c.other, time.Now())
			h.signal("www", c.stops, before) // replayed from the container's previous run
			for range kerneltest.Poll(100 * time.Millisecond) {
				if h.View().Sandboxes()[0].Runtime.Stopping {
					t.Fatal("the container is stopping")
				}
			}
			h.signal("www", c.stops, time.Now())
			h.awaitReady(0)
		})
	}
}

func (h *dockerHost) awaitSettings(name string) {
	await(h.t, "the settings", func() bool { _, known := h.containers.settingsOf(name); return known && h.containers.followed.Load() })
}

func TestContainerOutlivesItsStopTimeout(t *testing.T) {
	h := newDockerHost(t)
	h.config = `"StopTimeout": 0,`
	_, namespace, _ := h.run("www")
	h.awaitReady(1)
	h.awaitSettings("www")
	h.signal("www", 15, time.Now())
	h.awaitReady(0)

	// Neither a new inspection nor the timeout brings back a server that has closed its port.
	h.restart(h.socket)
	h.awaitSettings("www")
	for range kerneltest.Poll(survivorPause * 3 / 2) {
		if !h.View().Sandboxes()[0].Runtime.Stopping {
			t.Fatal("the container is ready again")
		}
	}
	kerneltest.Serve(t, namespace, "www", 80)
	h.awaitReady(1)
}
