package dockerapi

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// AddressPool is a range from which Docker takes the subnets of new networks. Size is their prefix length.
type AddressPool struct {
	Base netip.Prefix `json:"base"`
	Size int          `json:"size"`
}

// ReadAddressPools returns the setting default-address-pools of the dockerd at a socket, or nil if that has its defaults.
func ReadAddressPools(socket string) ([]AddressPool, error) {
	arguments, directory, err := commandLine(socket)
	if err != nil {
		return nil, err
	}
	return readAddressPools(arguments, directory)
}

func readAddressPools(arguments []string, directory string) ([]AddressPool, error) {
	var file struct {
		Pools []AddressPool `json:"default-address-pools"`
	}
	if err := decodeConfigFile(arguments, directory, &file); err != nil {
		return nil, err
	}

	for _, flag := range flagValues(arguments, "default-address-pool") {
		var pool AddressPool
		for field := range strings.SplitSeq(strings.ToLower(flag), ",") { // dockerd does not start with an invalid value
			if text, found := strings.CutPrefix(field, "base="); found {
				pool.Base, _ = netip.ParsePrefix(text)
			} else if text, found := strings.CutPrefix(field, "size="); found {
				pool.Size, _ = strconv.Atoi(text)
			}
		}
		file.Pools = append(file.Pools, pool)
	}
	return file.Pools, nil
}

// SpareSubnet returns a free /16 of Docker's default pool, or the zero prefix. It searches from 172.31 down to 172.17,
// because the low ones are more often in use.
func SpareSubnet(taken []netip.Prefix) netip.Prefix {
	for secondOctet := byte(31); secondOctet >= 17; secondOctet-- {
		subnet := netip.PrefixFrom(netip.AddrFrom4([4]byte{172, secondOctet}), 16)
		if !slices.ContainsFunc(taken, subnet.Overlaps) {
			return subnet
		}
	}
	return netip.Prefix{}
}
