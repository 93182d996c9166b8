package ipvs_test

import (
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/ipvs"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

func TestService(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureIPVS)
	handle, err := ipvs.New(kerneltest.NewNamespace(t))
	if err != nil {
		t.Fatal(err)
	}
	defer handle.Close()
	service := &ipvs.Service{AddressFamily: syscall.AF_INET, Address: net.IPv4(192, 0, 2, 1), Protocol: syscall.IPPROTO_TCP, Port: 80, SchedName: ipvs.RoundRobin}
	if err := handle.NewService(service); err != nil {
		t.Fatal(err)
	}
	if !handle.IsServicePresent(service) {
		t.Error("the service is not there")
	}
	if err := handle.NewDestination(service, &ipvs.Destination{AddressFamily: syscall.AF_INET, Address: net.IPv4(192, 0, 2, 2), Port: 80, Weight: 1}); err != nil {
		t.Error(err)
	}
	if err := handle.DelService(service); err != nil || handle.IsServicePresent(service) {
		t.Errorf("the service is still there, error %v", err)
	}
}

func TestTimeoutsAndWeights(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureIPVS)
	handle, err := ipvs.New(kerneltest.NewNamespace(t))
	if err != nil {
		t.Fatal(err)
	}
	defer handle.Close()
	want := ipvs.Config{TimeoutTCP: 77 * time.Second, TimeoutTCPFin: 66 * time.Second, TimeoutUDP: 55 * time.Second}
	if err := handle.SetConfig(&want); err != nil {
		t.Fatal(err)
	}
	if got, err := handle.GetConfig(); err != nil || *got != want {
		t.Errorf("timeouts %+v, %v; want %+v", got, err, want)
	}
	for scheduler, method := range map[string]uint32{ipvs.WeightedRoundRobin: ipvs.ConnFwdDirectRoute, ipvs.WeightedLeastConnection: ipvs.ConnFwdTunnel} {
		service := &ipvs.Service{AddressFamily: syscall.AF_INET, FWMark: method, SchedName: scheduler}
		if err := handle.NewService(service); err != nil {
			t.Fatal(err)
		}
		if err := handle.NewDestination(service, &ipvs.Destination{AddressFamily: syscall.AF_INET, Address: net.IPv4(192, 0, 2, 2), Weight: 3, ConnectionFlags: method}); err != nil {
			t.Fatal(err)
		}
		if got, err := handle.GetService(service); err != nil || got.SchedName != scheduler {
			t.Errorf("service %+v, %v; want scheduler %s", got, err, scheduler)
		}
		if got, err := handle.GetDestinations(service); err != nil || len(got) != 1 || got[0].Weight != 3 || got[0].ConnectionFlags&ipvs.ConnFwdMask != method {
			t.Errorf("%s: destinations %+v, %v; want one of weight 3 and method %d", scheduler, got, err, method)
		}
	}
}
