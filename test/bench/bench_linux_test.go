package bench_test

import (
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/test/fixture"
)

// openController returns a controller on a scratch host.
func openController(t testing.TB, options ...config.Option) libnetwork.NetworkController {
	t.Helper()
	options = append([]config.Option{
		config.OptionHostNamespace(kerneltest.NewNamespace(t)),
		config.OptionDataDir(t.TempDir()),
		config.OptionExecRoot(fixture.RunFolder(t)),
	}, options...)
	c, err := libnetwork.New(options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		fixture.Empty(t, c)
		c.Stop()
	})
	return c
}

// BenchmarkAttach makes three commits for each container. With the store in memory it
// is what remains beside waiting for the disk.
func BenchmarkAttach(b *testing.B) {
	for store, options := range map[string][]config.Option{"bolt": nil, "memory": {config.OptionInMemoryStore()}} {
		for _, present := range []int{1, 100, 1000} {
			b.Run(fmt.Sprintf("store=%s/present=%d", store, present), func(b *testing.B) {
				benchAttach(b, openController(b, append(options, config.OptionAnnounce(0, 0))...), present)
			})
		}
	}
}

func benchAttach(b *testing.B, c libnetwork.NetworkController, present int) {
	networks := benchNetworks(b, c, present)
	for i := range present {
		fixture.Must[libnetwork.Sandbox](b)(fixture.Attach(networks[i%len(networks)], c, fmt.Sprintf("present%d", i)))
	}
	var made []libnetwork.Sandbox
	for i := 0; b.Loop(); i++ {
		sb, err := fixture.Attach(networks[i%len(networks)], c, fmt.Sprintf("c%d", i))
		if err != nil {
			b.Fatal(err)
		}
		if made = append(made, sb); len(made) == benchBatch {
			b.StopTimer()
			for _, sb := range made {
				fixture.OK(b, sb.Delete())
			}
			made = nil
			waitForKernel(b)
			b.StartTimer()
		}
	}
}

// benchBatch is how many containers come before they are deleted again. The kernel
// takes namespaces apart in the background, longer than it takes to make them; what is
// measured must not be that.
const benchBatch = 25

// waitForKernel waits until the kernel has taken apart all namespaces that were
// deleted: it deletes one more, with a pair in it, and waits for the pair's other end
// to go.
func waitForKernel(b *testing.B) {
	b.Helper()
	host, container := kerneltest.NewNamespace(b), filepath.Join(fixture.RunFolder(b), "last")
	fixture.OK(b, netns.Create(container, func() error { return nil }))
	namespace := fixture.Must[*netns.Namespace](b)(netns.Open(container))
	fixture.OK(b, kerneltest.Do(host, func() error {
		conn := fixture.Must[*rtnl.Conn](b)(rtnl.Dial())
		defer conn.Close() //nolint:errcheck // nothing to lose
		fixture.OK(b, conn.Execute(b.Context(), rtnl.NewVeth("last", rtnl.Attributes{}, "eth0", namespace.FD())))
		fixture.OK(b, namespace.Close())
		fixture.OK(b, netns.Delete(container))
		var link rtnl.Link
		for conn.Execute(b.Context(), rtnl.GetLink("last", &link)) == nil {
			time.Sleep(time.Millisecond)
		}
		return nil
	}))
}

// benchNetworks returns as many networks as it takes: a bridge has 1,023 ports at
// most, and should not be near that.
func benchNetworks(b *testing.B, c libnetwork.NetworkController, endpoints int) []libnetwork.Network {
	var out []libnetwork.Network
	for i := range endpoints/500 + 1 {
		out = append(out, fixture.Must[libnetwork.Network](b)(c.NewNetwork("bridge", fmt.Sprintf("n%d", i), "")))
	}
	return out
}

func BenchmarkDetach(b *testing.B) {
	c := openController(b, config.OptionAnnounce(0, 0))
	n := fixture.Must[libnetwork.Network](b)(c.NewNetwork("bridge", "n", ""))
	i := 0
	for b.Loop() {
		b.StopTimer()
		i++
		sb, err := fixture.Attach(n, c, fmt.Sprintf("c%d", i))
		if err != nil {
			b.Fatal(err)
		}
		b.StartTimer()
		fixture.OK(b, sb.Delete())
	}
}

// BenchmarkFloor is the same work for the kernel in as few datagrams as possible,
// without records: a namespace, a pair into it, addresses and routes.
func BenchmarkFloor(b *testing.B) {
	for _, present := range []int{1, 100, 1000} {
		b.Run(fmt.Sprintf("present=%d", present), func(b *testing.B) { benchFloor(b, present) })
	}
}

func benchFloor(b *testing.B, present int) {
	host := kerneltest.NewNamespace(b)
	var conn *rtnl.Conn
	fixture.OK(b, kerneltest.Do(host, func() (err error) {
		conn, err = rtnl.Dial()
		return err
	}))
	defer conn.Close() //nolint:errcheck // the benchmark is over
	var bridges []int
	for i := range present/500 + 1 {
		name := fmt.Sprint("br", i)
		fixture.OK(b, conn.Execute(b.Context(), rtnl.NewBridge(name, rtnl.Attributes{}), rtnl.SetLink(name, rtnl.Attributes{Up: true})))
		var bridge rtnl.Link
		fixture.OK(b, conn.Execute(b.Context(), rtnl.GetLink(name, &bridge)))
		fixture.OK(b, conn.Execute(b.Context(), rtnl.AddAddr(bridge.Index, netip.PrefixFrom(netip.AddrFrom4([4]byte{172, byte(30 + i), 0, 1}), 16))))
		bridges = append(bridges, bridge.Index)
	}
	folder := fixture.RunFolder(b)
	attach := func(i int) (path string) {
		path = filepath.Join(folder, fmt.Sprint(i))
		floorAttach(b, conn, bridges[i%len(bridges)], 30+i%len(bridges), path, i)
		return path
	}
	for i := range present {
		path := attach(i)
		defer func() { fixture.OK(b, netns.Delete(path)) }()
	}
	var made []string
	for i := present; b.Loop(); i++ {
		if made = append(made, attach(i)); len(made) == benchBatch {
			b.StopTimer()
			for _, path := range made {
				fixture.OK(b, netns.Delete(path))
			}
			made = nil
			waitForKernel(b)
			b.StartTimer()
		}
	}
	for _, path := range made {
		fixture.OK(b, netns.Delete(path))
	}
}

func floorAttach(b *testing.B, conn *rtnl.Conn, bridge, subnet int, path string, i int) {
	ctx := b.Context()
	var inside *rtnl.Conn
	fixture.OK(b, netns.Create(path, func() (err error) {
		inside, err = rtnl.Dial()
		return err
	}))
	defer inside.Close() //nolint:errcheck // nothing to lose
	namespace := fixture.Must[*netns.Namespace](b)(netns.Open(path))
	defer namespace.Close() //nolint:errcheck // read only
	name := fmt.Sprintf("v%d", i)
	mac := net.HardwareAddr{2, 0, byte(i >> 24), byte(i >> 16), byte(i >> 8), byte(i)}
	var link rtnl.Link
	yes := true
	fixture.OK(b, conn.Execute(ctx,
		rtnl.NewVeth(name, rtnl.Attributes{Master: &bridge}, "eth0", namespace.FD()),
		rtnl.SetLink(name, rtnl.Attributes{NoIPv6: &yes}),
		rtnl.SetLink(name, rtnl.Attributes{Up: true})))
	fixture.OK(b, inside.Execute(ctx,
		rtnl.SetLink("eth0", rtnl.Attributes{MAC: mac, NoIPv6: &yes}),
		rtnl.SetLink("eth0", rtnl.Attributes{Up: true}),
		rtnl.SetLink("lo", rtnl.Attributes{Up: true}),
		rtnl.GetLink("eth0", &link)))
	fixture.OK(b, inside.Execute(ctx,
		rtnl.AddAddr(link.Index, netip.PrefixFrom(netip.AddrFrom4([4]byte{172, byte(subnet), byte(i >> 8), byte(i%250 + 2)}), 16)),
		rtnl.AddRoute(rtnl.Route{
			Destination: netip.MustParsePrefix("0.0.0.0/0"), Gateway: netip.AddrFrom4([4]byte{172, byte(subnet), 0, 1}), Link: link.Index,
		})))
}

// BenchmarkRestart is a controller that finds a hundred containers in good order.
func BenchmarkRestart(b *testing.B) {
	s := fixture.NewScratch(b)
	c := s.Open(b)
	n := fixture.Must[libnetwork.Network](b)(c.NewNetwork("bridge", "n", ""))
	for i := range 100 {
		fixture.Must[libnetwork.Sandbox](b)(fixture.Attach(n, c, fmt.Sprint("c", i)))
	}
	for b.Loop() {
		b.StopTimer()
		c.Stop()
		b.StartTimer()
		c = s.Open(b)
	}
	fixture.Empty(b, c)
}

func BenchmarkNewNetwork(b *testing.B) {
	c := openController(b)
	i := 0
	for b.Loop() {
		i++
		n := fixture.Must[libnetwork.Network](b)(c.NewNetwork("bridge", fmt.Sprint("n", i), ""))
		b.StopTimer()
		fixture.OK(b, n.Delete())
		b.StartTimer()
	}
}
