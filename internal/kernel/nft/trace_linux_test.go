package nft_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/nflog"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

// openLog opens the packet log of a namespace. It closes the reader after a time limit, so that Read cannot hang.
func openLog(t *testing.T, namespace string) (reader *nflog.Reader) {
	t.Helper()
	if err := kerneltest.Do(namespace, func() (err error) {
		reader, err = nflog.Open(nft.Options{Table: "libnetwork-test"}.LogGroup())
		return err
	}); err != nil {
		t.Fatal(err)
	}

	limit := time.AfterFunc(kerneltest.Limit, func() { _ = reader.Close() })
	t.Cleanup(func() {
		if limit.Stop() {
			_ = reader.Close()
		}
	})
	return reader
}

func TestTraceOfOtherPorts(t *testing.T) {
	b := newBridged(t, 2)
	kerneltest.Serve(t, b.namespace, "host", 80)
	reader := openLog(t, b.namespace)
	ask := func(from int, protocol, address string) {
		_, err := kerneltest.Ask(b.containers[from-1], protocol, address, kerneltest.Limit)
		b.ok(err)
	}
	b.apply(changes(netstate.Add, "sandbox/1", parse(t, "trace veth1")...))
	b.apply(changes(netstate.Add, "sandbox/2", parse(t, "trace "+netstate.OtherPorts)...))
	ask(2, "tcp", "10.0.0.254:80")
	ask(2, "udp", "[fd00::ff]:80")
	saved := filepath.Join(t.TempDir(), "nftables.conf")
	b.ok(os.WriteFile(saved, []byte(b.run("nft", "list", "ruleset")), 0o600))
	newScratch(t, nft.Options{}).run("nft", "-f", saved)
	ask(1, "tcp", "10.0.0.254:80")
	b.apply(changes(netstate.Delete, "sandbox/2", parse(t, "trace "+netstate.OtherPorts)...))
	ask(2, "tcp", "[fd00::ff]:80")
	ask(1, "tcp", "[fd00::ff]:80")

	want := []string{"other veth2 10.0.0.254:80", "other veth2 [fd00::ff]:80", "sent veth1 10.0.0.254:80", "sent veth1 [fd00::ff]:80"}
	var got []string
	for !slices.Contains(got, want[len(want)-1]) {
		packets, _, err := reader.Read()
		b.ok(err)
		for _, p := range packets {
			got = append(got, fmt.Sprint(p.Reason, " ", p.In, " ", p.To))
		}
	}
	if got = slices.Compact(got); !slices.Equal(got, want) {
		t.Errorf("logged are %q, want %q", got, want)
	}
}

func TestLogNamesADeletedPort(t *testing.T) {
	b := newBridged(t, 1)
	kerneltest.Serve(t, b.namespace, "host", 80)
	reader := openLog(t, b.namespace)

	b.apply(changes(netstate.Add, "sandbox/1", parse(t, "trace veth1")...))
	reader.RememberPort("veth1")
	_, err := kerneltest.Ask(b.containers[0], "tcp", "10.0.0.254:80", kerneltest.Limit)
	b.ok(err)
	b.run("ip", "link", "delete", "veth1")

	packets, _, err := reader.Read()
	b.ok(err)
	if len(packets) == 0 || packets[0].In != "veth1" {
		t.Errorf("logged are %+v, want a packet from veth1", packets)
	}
}
