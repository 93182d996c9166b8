// Package ovmanager allocates VXLAN network identifiers (VNIs) for overlay networks on a cluster manager. It exists for
// compatibility with the legacy libnetwork API.
package ovmanager

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/driverapi"
	"github.com/docker/libnetwork/drivers/internal/nodelocal"
	"github.com/docker/libnetwork/idm"
	"github.com/docker/libnetwork/netlabel"
	"github.com/docker/libnetwork/types"
)

const networkType = "overlay"

// VNIs have 24 bits (RFC 7348 section 4). Managers allocate them from 4096 upwards, and leave lower ones for users to
// choose.
const (
	firstAutomatic = 4096
	last           = 1<<24 - 1
)

// driver implements driverapi.Driver for a cluster manager. The embedded driver rejects all per-host operations.
type driver struct {
	driverapi.Driver

	mu       sync.Mutex // guards networks
	networks map[string][]uint64
	numbers  *idm.Idm // all VNIs except 0, which is invalid
}

// Init registers the driver "overlay", which allocates one VNI for each IPv4 subnet of a network. If the network's
// option netlabel.OverlayVxlanIDList lists VNIs, the driver reserves those. It returns the network's VNIs in the same
// option. The driver stores nothing, so after a restart the cluster manager must repeat its requests with the returned
// options. The config parameter is ignored.
func Init(dc driverapi.DriverCallback, config map[string]interface{}) error {
	numbers, err := idm.New(nil, "vxlan", 1, last)
	if err != nil {
		return err
	}
	d := &driver{Driver: nodelocal.New(networkType), networks: make(map[string][]uint64), numbers: numbers}
	return dc.RegisterDriver(networkType, d, driverapi.Capability{DataScope: datastore.GlobalScope, ConnectivityScope: datastore.GlobalScope})
}

// NetworkAllocate implements driverapi.Driver. It allocates a VNI for each IPv4 subnet, and returns the options with
// those VNIs added.
func (d *driver) NetworkAllocate(nid string, options map[string]string, ipV4Data, _ []driverapi.IPAMData) (map[string]string, error) {
	if nid == "" {
		return nil, types.BadRequestErrorf("allocate overlay network: it has no id")
	}
	if len(ipV4Data) == 0 || ipV4Data[0].Pool == nil || ipV4Data[0].Pool.IP.IsUnspecified() {
		return nil, types.BadRequestErrorf("allocate overlay network %q: it has no IPv4 subnet; name one, or an address manager that gives one", nid)
	}
	wanted, err := parse(options[netlabel.OverlayVxlanIDList])
	if err != nil {
		return nil, types.BadRequestErrorf("allocate overlay network %q: %w", nid, err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, ok := d.networks[nid]; ok {
		return nil, types.ForbiddenErrorf("allocate overlay network %q: it has been allocated already", nid)
	}
	var taken []uint64
	for i := range ipV4Data {
		number, err := d.take(wanted, i)
		if err != nil {
			d.release(taken)
			return nil, types.ForbiddenErrorf("allocate overlay network %q: number of tunnel for subnet %s: %w", nid, ipV4Data[i].Pool, err)
		}
		taken = append(taken, number)
	}
	d.networks[nid] = taken
	out := maps.Clone(options)
	if out == nil {
		out = make(map[string]string)
	}
	out[netlabel.OverlayVxlanIDList] = format(taken)
	return out, nil
}

// take allocates the VNI for the subnet with the given index. It reserves wanted[subnet] if the list has such an
// element, and otherwise picks any free VNI.
func (d *driver) take(wanted []uint64, subnet int) (uint64, error) {
	if subnet < len(wanted) {
		if err := d.numbers.GetSpecificID(wanted[subnet]); err != nil {
			return 0, fmt.Errorf("%d belongs to another network; choose another one, or none", wanted[subnet])
		}
		return wanted[subnet], nil
	}
	return d.numbers.GetIDInRange(firstAutomatic, last, true)
}

func (d *driver) release(numbers []uint64) {
	for _, number := range numbers {
		d.numbers.Release(number)
	}
}

// NetworkFree implements driverapi.Driver. It releases the network's VNIs. An unknown network returns a
// types.NotFoundError.
func (d *driver) NetworkFree(nid string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	numbers, ok := d.networks[nid]
	if !ok {
		return types.NotFoundErrorf("free overlay network %q: it has not been allocated", nid)
	}
	d.release(numbers)
	delete(d.networks, nid)
	return nil
}

func parse(list string) (out []uint64, err error) {
	if strings.TrimSpace(list) == "" {
		return nil, nil
	}
	for text := range strings.SplitSeq(list, ",") {
		number, err := strconv.ParseUint(strings.TrimSpace(text), 10, 64)
		if err != nil || number < 1 || number > last {
			return nil, types.BadRequestErrorf("option %s: number of tunnel %q: choose one from 1 to %d", netlabel.OverlayVxlanIDList, text, last)
		}
		if slices.Contains(out, number) {
			return nil, types.BadRequestErrorf("option %s: number of tunnel %d: is there twice", netlabel.OverlayVxlanIDList, number)
		}
		out = append(out, number)
	}
	return out, nil
}

func format(numbers []uint64) string {
	var texts []string
	for _, number := range numbers {
		texts = append(texts, strconv.FormatUint(number, 10))
	}
	return strings.Join(texts, ",")
}
