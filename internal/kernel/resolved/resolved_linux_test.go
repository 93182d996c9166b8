package resolved_test

import (
	"bufio"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/godbus/dbus/v5"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/resolved"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestWatch(t *testing.T) {
	bus := exec.CommandContext(t.Context(), "dbus-daemon", "--nofork", "--print-address", "--config-file=testdata/bus.conf", "--address=unix:path="+t.TempDir()+"/bus")
	out, err := bus.StdoutPipe()
	check(t, err)
	check(t, bus.Start())
	t.Cleanup(func() { _ = bus.Wait() }) // it says that it was killed
	address, err := bufio.NewReader(out).ReadString('\n')
	check(t, err)
	address = strings.TrimSpace(address)
	t.Setenv("DBUS_SYSTEM_BUS_ADDRESS", address)

	calls := make(chan struct{}, 16)
	stop, err := resolved.Watch(t.Context(), func() { calls <- struct{}{} })
	check(t, err)
	stopEarly, err := resolved.Watch(t.Context(), func() { t.Error("a stopped watch reports") })
	check(t, err)
	stopEarly()
	await := func(what string) {
		t.Helper()
		select {
		case <-calls:
		case <-time.After(kerneltest.Limit):
			t.Fatalf("%s is not reported", what)
		}
	}
	conn, err := dbus.Connect(address, dbus.WithContext(t.Context()))
	check(t, err)
	for _, what := range []string{"the start", "a restart"} {
		for _, name := range []string{"org.example.Other", "org.freedesktop.resolve1"} {
			_, err = conn.RequestName(name, 0)
			check(t, err)
			_, err = conn.ReleaseName(name)
			check(t, err)
		}
		await(what)
	}
	check(t, bus.Process.Kill())
	await("the end of the bus")
	stop()
	if len(calls) > 0 {
		t.Errorf("%d reports too many", len(calls))
	}
}

func TestWatchWithoutBus(t *testing.T) {
	t.Setenv("DBUS_SYSTEM_BUS_ADDRESS", "unix:path=testdata/absent")
	stop, err := resolved.Watch(t.Context(), func() { t.Error("a watch without a bus reports") })
	check(t, err)
	stop()
}
