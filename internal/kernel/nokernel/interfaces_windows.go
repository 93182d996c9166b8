package nokernel

import (
	"errors"
	"net/netip"
	"os"
	"unsafe"

	"golang.org/x/sys/windows"
)

// interfaceAddresses returns the host's addresses with their prefix lengths, by interface name. It calls Windows
// directly, because package net also queries routes and gateways, which fails under Wine 10.
func interfaceAddresses() (map[string][]netip.Prefix, error) {
	const flags = windows.GAA_FLAG_SKIP_ANYCAST | windows.GAA_FLAG_SKIP_MULTICAST | windows.GAA_FLAG_SKIP_DNS_SERVER
	var first *windows.IpAdapterAddresses
	var err error = windows.ERROR_BUFFER_OVERFLOW
	for size := uint32(16 << 10); errors.Is(err, windows.ERROR_BUFFER_OVERFLOW); { // the call sets the size that it needs
		first = (*windows.IpAdapterAddresses)(unsafe.Pointer(unsafe.SliceData(make([]byte, size))))
		err = windows.GetAdaptersAddresses(windows.AF_UNSPEC, flags, 0, first, &size)
	}
	if errors.Is(err, windows.ERROR_NO_DATA) {
		return nil, nil
	} else if err != nil {
		return nil, os.NewSyscallError("GetAdaptersAddresses", err)
	}
	out := make(map[string][]netip.Prefix)
	for adapter := first; adapter != nil; adapter = adapter.Next {
		name := windows.UTF16PtrToString(adapter.FriendlyName)
		for unicast := adapter.FirstUnicastAddress; unicast != nil; unicast = unicast.Next {
			if address, ok := netip.AddrFromSlice(unicast.Address.IP()); ok {
				out[name] = append(out[name], netip.PrefixFrom(address.Unmap(), int(unicast.OnLinkPrefixLength)))
			}
		}
	}
	return out, nil
}
