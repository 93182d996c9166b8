package main

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/storeserver"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

func TestTwoHosts(t *testing.T) {
	kerneltest.NeedWireGuard(t)
	lan, store := kerneltest.NewLan(t), storeserver.Etcd(t, nil)
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	start := func(host, link, neighbor string) (address netip.Addr, namespace string) {
		config, err := configure(link, neighbor, "etcd", store.Address)
		if err != nil {
			t.Fatal(err)
		}
		config.HostNamespace, config.DataDir, config.ExecRoot = host, t.TempDir(), config.ExecRoot+link
		from, to := io.Pipe()
		running.Go(func() {
			if err := run(ctx, config, to); err != nil {
				t.Error(err)
			}
			_ = to.Close()
		})
		var text string
		if _, err := fmt.Fscanln(from, &text, &namespace); err != nil {
			t.Fatal(err)
		}
		return netip.MustParseAddr(text), namespace
	}
	_, first := start(lan.Host, kerneltest.HostIPv4, "")
	second, _ := start(lan.Neighbor, "", kerneltest.HostIPv4)
	if err := kerneltest.Ping(first, second); err != nil {
		t.Error(err)
	}
	stop()
	running.Wait()
	if _, err := os.Stat(first); !os.IsNotExist(err) {
		t.Errorf("the namespace is left: %v", err)
	}
}

func TestBadArguments(t *testing.T) {
	for want, a := range map[string][4]string{
		`interface "missing0"`:           {"missing0", "", "etcd", "127.0.0.1"},
		`interface "lo": has no address`: {"lo", "", "etcd", "127.0.0.1"},
		`neighbor "next door"`:           {"", "next door", "etcd", "127.0.0.1"},
		`store "redis"`:                  {"", "", "redis", "127.0.0.1"},
	} {
		if _, err := configure(a[0], a[1], a[2], a[3]); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", a, err, want)
		}
	}
}
