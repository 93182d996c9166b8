package main

import (
	"fmt"
	"net"
	"reflect"

	"github.com/docker/libnetwork/internal/cluster/membership"
)

// limitSegments gives etcd's client listeners the MSS of cluster connections, for hosts of older releases, which do not
// set it themselves. etcd has no setting for it, and hides each socket in wrappers that embed a net.Listener.
func limitSegments(listeners []net.Listener) error {
	for _, l := range listeners {
		tcp := unwrap(l)
		if tcp == nil {
			return fmt.Errorf("set the MSS of %s: etcd's %T has no TCP socket", l.Addr(), l)
		}
		if err := membership.LimitSegments(tcp); err != nil {
			return fmt.Errorf("set the MSS of %s: %w", l.Addr(), err)
		}
	}
	return nil
}

// unwrap returns the TCP listener that l is or embeds, or nil.
func unwrap(l net.Listener) *net.TCPListener {
	if tcp, is := l.(*net.TCPListener); is {
		return tcp
	}
	wrapper := reflect.Indirect(reflect.ValueOf(l))
	if wrapper.Kind() != reflect.Struct {
		return nil
	}
	field := wrapper.FieldByName("Listener")
	if !field.IsValid() {
		return nil
	}
	inner, _ := reflect.TypeAssert[net.Listener](field)
	return unwrap(inner)
}
