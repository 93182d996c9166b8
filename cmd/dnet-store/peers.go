package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/etcdserver"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/ca"
)

// peerSocket is where etcd takes what other members send, in the folder of the membership, which only root enters.
const peerSocket = "peers.sock"

// Limits of connections from other members: their number, each member has some; how long one may take to say who it is; and
// how long another member may take no data.
const (
	mostPeers   = 256
	greetTime   = 10 * time.Second
	peerSilence = 5 * time.Second
	peerBuffer  = 32 << 10
)

// peerDoor stands before etcd's server for the other members. That one would take anything from all hosts with a certificate;
// this one only lets hosts pass that keep the store, as long as they do.
type peerDoor struct {
	member *etcdserver.EtcdServer
	tls    *tls.Config
}

// openPeerDoor listens at the address of this host until the returned function is called.
func openPeerDoor(folder membership.Directory, address netip.Addr, member *etcdserver.EtcdServer) (stop func(), err error) {
	configuration, err := folder.ServerTLS()
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", netip.AddrPortFrom(address, membership.PeerPort).String())
	if err != nil {
		return nil, err
	}
	d := &peerDoor{member: member, tls: configuration}
	bounded := membership.Bound(listener, mostPeers)
	go func() {
		for {
			conn, err := bounded.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			} else if err != nil {
				time.Sleep(time.Second) // there are no descriptors left
				continue
			}
			go d.serve(conn)
		}
	}()
	return func() { _ = listener.Close() }, nil
}

func (d *peerDoor) serve(raw net.Conn) {
	conn := tls.Server(raw, d.tls)
	defer conn.Close() //nolint:errcheck // what was sent has arrived, or will be sent again
	_ = conn.SetDeadline(time.Now().Add(greetTime))
	if err := conn.HandshakeContext(context.Background()); err != nil {
		return
	}
	host, err := ca.Owner(conn.ConnectionState().PeerCertificates[0])
	if err != nil {
		return
	}
	if host.Worker || !d.keeps(host.Address) {
		// This answer ends the other member, which only believes one of its own version.
		if _, err := http.ReadRequest(bufio.NewReader(io.LimitReader(conn, peerBuffer))); err == nil {
			_, _ = io.WriteString(conn, "HTTP/1.1 410 Gone\r\nX-Server-Version: "+version.Version+"\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
		}
		return
	}
	_ = conn.SetDeadline(time.Time{})
	inner, err := net.Dial("unix", peerSocket)
	if err != nil {
		return
	}
	defer inner.Close() //nolint:errcheck // as above
	done := make(chan struct{})
	go func() {
		defer close(done)
		d.pass(inner, conn, host.Address)
		_, _ = conn.Close(), inner.Close()
	}()
	d.pass(conn, inner, host.Address)
	_, _ = conn.Close(), inner.Close()
	<-done
}

// pass copies what a host sends or gets, while it keeps the store.
func (d *peerDoor) pass(to, from net.Conn, host netip.Addr) {
	buffer := make([]byte, peerBuffer)
	for {
		n, err := from.Read(buffer)
		if n > 0 {
			_ = to.SetWriteDeadline(time.Now().Add(peerSilence))
			if !d.keeps(host) {
				return
			}
			if _, err := to.Write(buffer[:n]); err != nil {
				return
			}
		}
		if err != nil {
			return
		}
	}
}

// keeps reports whether a host is in the list of members. A member that was away may have an old list, but the leader
// is in it: while one of three is away, the others cannot change the list but for removing that one.
func (d *peerDoor) keeps(host netip.Addr) bool {
	url := at(host, membership.PeerPort)[0].String()
	for _, m := range d.member.Cluster().Members() {
		if slices.Contains(m.PeerURLs, url) {
			return true
		}
	}
	return false
}
