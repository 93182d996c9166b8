package hosts_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// pinging is a fake kernel that sends its pings from a real namespace.
type pinging struct {
	*kerneltest.Fake
	path string
}

func (p pinging) Namespaces() kernel.Namespaces { return realHostPath{p.Fake.Namespaces(), p.path} }

type realHostPath struct {
	kernel.Namespaces
	path string
}

func (n realHostPath) HostPath() string { return n.path }

// Other hosts ping whatever address a worker publishes. TestWhatAWorkerCanStillDo in test/rig shows that it may publish any.
func TestWorkerRedirectsPings(t *testing.T) {
	const target, echoRequest = "203.0.113.9", 8
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	outside := kerneltest.NewNamespace(t)
	testhost.Run(t, outside, "sh", "-ec", "ip link set lo up; ip address add "+target+" dev lo")
	var pings net.PacketConn
	must(kerneltest.Do(outside, func() (err error) { pings, err = net.ListenPacket("ip4:icmp", target); return err }))
	defer func() { must(pings.Close()) }()

	hosts, _ := newHosts(t, 2)
	admin, worker := hosts[0], hosts[1]
	worker.Close()
	admin.Close()
	admin.config.Machine = pinging{admin.machine, outside}
	admin.open()
	must(admin.Shared.Store().Update(t.Context(), func(tx cnm.Tx) (err error) {
		for _, h := range hosts {
			a := cluster.Admission{Schema: cluster.RecordVersion, ID: h.config.ID, Address: h.config.Address}
			value, encodeErr := json.Marshal(record.Admission{Admission: a, Worker: h == worker})
			err = errors.Join(err, encodeErr, tx.Put(cluster.Admissions+a.ID, value))
		}
		return errors.Join(err, tx.Put(record.Hosts+worker.config.ID, fmt.Appendf(nil,
			`{"schema":%d,"reads":%d,"id":%q,"address":%q,"reach":{"addresses":[%[4]q]}}`, cluster.RecordVersion, cluster.Reads, worker.config.ID, target)))
	}))
	must(pings.SetReadDeadline(time.Now().Add(kerneltest.Limit)))
	for packet := make([]byte, 1500); packet[0] != echoRequest; {
		_, _, err := pings.ReadFrom(packet)
		must(err)
	}
}
