package dnet

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// leavingLab sets up a service with a backend on each of two hosts. It also returns the ways to connect to the service that
// work with only the first host.
func leavingLab(t *testing.T) (front, back *machine, ways map[string]string) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	front, back = hosts[0], hosts[1]
	front.dnet("network", "create", "--driver", "overlay", "--subnet", "10.9.0.0/24", "-o", "encrypted=false", "app")
	front.dnet("service", "create", "--ip", "10.9.0.200", "--publish", "8080:80", "web.app")
	back.says("web", "service", "ls", "--balanced")
	front.echoBackend("near")
	back.echoBackend("far")
	front.connect("app", "client")
	ways = map[string]string{"10.9.0.200:80": front.dnet("sandbox", "key", "client"), "192.0.2.1:8080": outside(t, front)}
	for address, namespace := range ways {
		front.await(address+" to lead to the second host", func() error { return answersFirst(namespace, address, "far") }, front.daemon.log)
	}
	return front, back, ways
}

// wantAllFrom opens concurrent connections through each of the given ways, and checks that the same backend answers all of
// them.
func wantAllFrom(t *testing.T, ways map[string]string, want string) {
	t.Helper()
	const each = 16
	results := make(chan error)
	for address, namespace := range ways {
		for range each {
			go func() {
				c, err := dialEcho(namespace, address)
				if err == nil {
					err = c.Close()
				}
				if err != nil || c.by != want {
					err = errors.Join(fmt.Errorf("%s leads to %q", address, c.by), err)
				}
				results <- err
			}()
		}
	}
	for range each * len(ways) {
		if err := <-results; err != nil {
			t.Error(err)
		}
	}
}

// Connections that are opened after a backend's host has failed, but before that is detected, must move to another backend.
// They must not hang until the host counts as lost.
func TestUnansweredConnectionsGetAnotherBackend(t *testing.T) {
	front, back, ways := leavingLab(t)
	run(t, back.segment, "ip", "link", "set", "port2", "nomaster")
	wantAllFrom(t, ways, "near")
	if strings.Contains(front.daemon.log.String(), "connections to its backends are reset") {
		t.Error("the connections were answered only after the host was lost")
	}
	run(t, back.segment, "ip", "link", "set", "port2", "master", "segment")
}

func TestOnlyAShutdownWithdrawsBackends(t *testing.T) {
	front, back, ways := leavingLab(t)
	stopUnit := func(systemState string) {
		t.Helper()
		fake := t.TempDir()
		if err := os.WriteFile(filepath.Join(fake, "systemctl"), []byte("#!/bin/sh\necho "+systemState+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(filepath.Join(filepath.Dir(program(t)), "dnetd"), "withdraw")
		cmd.Env = []string{"PATH=" + fake, "DNET_HOST=unix://" + back.socket}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	stopUnit("running")
	if out := front.dnet("service", "inspect", "web.app"); kerneltest.ContainsWord(out, "stopping") {
		t.Errorf("a restart of dnet has withdrawn a backend:\n%s", out)
	}
	stopUnit("stopping")
	wantAllFrom(t, ways, "near")
}
