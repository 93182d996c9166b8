package libnetwork

import (
	"encoding/json"
	"fmt"
	"maps"

	"github.com/docker/libnetwork/driverapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/types"
)

// IpamConf requests one address pool for a network. The IPAM driver fills in empty fields.
type IpamConf struct {
	// PreferredPool is the subnet in CIDR form.
	PreferredPool string
	// SubPool is the range within the subnet, in CIDR form, from which addresses are allocated automatically. Its host
	// bits are ignored.
	SubPool string
	// Gateway is the gateway's address.
	Gateway string
	// AuxAddresses maps caller-chosen names to reserved addresses, which are never allocated to endpoints.
	AuxAddresses map[string]string
}

// Validate returns a types.BadRequestError if an address does not parse, or is not
// in the pool.
func (c *IpamConf) Validate() error {
	_, err := c.parse()
	return published(err)
}

// CopyTo makes dstC a copy of c.
func (c *IpamConf) CopyTo(dstC *IpamConf) error {
	*dstC = *c
	dstC.AuxAddresses = maps.Clone(c.AuxAddresses)
	return nil
}

// parse validates c's subnets and addresses, and returns them as a cnm.PoolConfig.
func (c *IpamConf) parse() (cnm.PoolConfig, error) {
	return cnm.ParsePoolConfig(c.PreferredPool, c.SubPool, c.Gateway, c.AuxAddresses)
}

func invalid(format string, args ...any) error {
	return cnm.E("", cnm.Invalid, fmt.Errorf(format, args...))
}

// IpamInfo is a pool that an IPAM driver allocated to a network.
type IpamInfo struct {
	// PoolID is the IPAM driver's identifier for the pool.
	PoolID string
	// Meta holds the driver-specific key-value pairs that the IPAM driver returned with the pool.
	Meta map[string]string
	driverapi.IPAMData
}

// ipamInfoJSON is the JSON form of IpamInfo. Meta and IPAMData are JSON documents nested in strings, as the first
// releases stored them.
type ipamInfoJSON struct {
	PoolID   string
	Meta     string
	IPAMData string
}

// MarshalJSON implements json.Marshaler.
func (i *IpamInfo) MarshalJSON() ([]byte, error) {
	data, err := json.Marshal(&i.IPAMData)
	if err != nil {
		return nil, err
	}
	out := ipamInfoJSON{PoolID: i.PoolID, IPAMData: string(data)}
	if i.Meta != nil {
		meta, err := json.Marshal(i.Meta)
		if err != nil {
			return nil, err
		}
		out.Meta = string(meta)
	}
	return json.Marshal(out)
}

// UnmarshalJSON implements json.Unmarshaler.
func (i *IpamInfo) UnmarshalJSON(data []byte) error {
	var in ipamInfoJSON
	if err := json.Unmarshal(data, &in); err != nil {
		return err
	}
	out := IpamInfo{PoolID: in.PoolID}
	if in.Meta != "" {
		if err := json.Unmarshal([]byte(in.Meta), &out.Meta); err != nil {
			return err
		}
	}
	if in.IPAMData != "" {
		if err := json.Unmarshal([]byte(in.IPAMData), &out.IPAMData); err != nil {
			return err
		}
	}
	*i = out
	return nil
}

// CopyTo makes dstI a copy of i.
func (i *IpamInfo) CopyTo(dstI *IpamInfo) error {
	*dstI = *i
	dstI.Meta = maps.Clone(i.Meta)
	dstI.Pool = types.GetIPNetCopy(i.Pool)
	dstI.Gateway = types.GetIPNetCopy(i.Gateway)
	dstI.AuxAddresses = maps.Clone(i.AuxAddresses)
	for name, address := range dstI.AuxAddresses {
		dstI.AuxAddresses[name] = types.GetIPNetCopy(address)
	}
	return nil
}
