package osl_test

import (
	"errors"
	"log"
	"net"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/docker/libnetwork/osl"
)

// Connect two namespaces with a veth pair, and open a TCP connection between them. This needs root.
func Example() {
	must := func(err error) {
		if err != nil {
			log.Panic(err)
		}
	}
	must(netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "server"}, PeerName: "client"}))
	create := func(name, ip string) osl.Sandbox {
		sandbox, err := osl.NewSandbox(osl.GenerateKey(name), true, false)
		must(err)
		must(sandbox.AddInterface(name, "eth", sandbox.InterfaceOptions().Address(&net.IPNet{IP: net.ParseIP(ip), Mask: net.CIDRMask(24, 32)})))
		return sandbox
	}
	server, client := create("server", "10.0.0.1"), create("client", "10.0.0.2")

	var listener net.Listener
	var conn net.Conn
	var err error
	must(server.InvokeFunc(func() { listener, err = net.Listen("tcp", "10.0.0.1:80") }))
	must(err)
	must(client.InvokeFunc(func() { conn, err = net.DialTimeout("tcp", "10.0.0.1:80", time.Minute) }))
	must(err)
	must(errors.Join(conn.Close(), listener.Close(), client.Destroy(), server.Destroy()))
}
