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
	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
)

// peerSocket is the Unix socket on which etcd receives peer traffic. It is in the membership directory, which only root can enter.
const peerSocket = "peers.sock"

const (
	// maxPeers is the maximum number of peer connections. Each member opens several.
	maxPeers = 256
	// greetTime is the timeout for the TLS handshake.
	greetTime = 10 * time.Second
	// peerSilence is the timeout for each write on a proxied connection between etcd members.
	peerSilence = 5 * time.Second
	// peerBuffer is the size of the copy buffer, in bytes.
	peerBuffer = 32 << 10
)

// peerDoor is a proxy in front of etcd's peer port. etcd would accept any host with a cluster certificate. The proxy admits
// only etcd members whose Raft logs are compatible with ours, and disconnects a host when it stops being a member.
type peerDoor struct {
	*peering
	tls *tls.Config
	// initial lists the etcd members at the time when this one was added.
	initial []netip.Addr
}

// openPeerDoor starts the peer proxy on this host's address, and returns a function that stops it.
func openPeerDoor(folder membership.Directory, host *membership.Host, peers *peering) (stop func(), err error) {
	configuration, err := folder.ServerTLS()
	if err != nil {
		return nil, err
	}
	listener, err := membership.HostNetwork{}.Listen("tcp", netip.AddrPortFrom(host.ListenAddress(), membership.PeerPort).String())
	if err != nil {
		return nil, err
	}
	d := &peerDoor{peering: peers, tls: members.OfferReports(configuration), initial: host.Peers}
	bounded := membership.Bound(listener, maxPeers)
	go func() {
		for {
			conn, err := bounded.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			} else if err != nil {
				time.Sleep(time.Second) // probably out of file descriptors; wait for some to be freed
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
	if members.WantsReport(conn) {
		if !host.Worker { // an admission cannot be required: a reverted member does not know the hosts that have joined since
			members.Answer(conn, func(q lineage.Question) *lineage.Report { return d.answer(host.Address, q) })
		}
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), greetTime)
	defer cancel()
	if !d.await(ctx) {
		return
	}
	if host.Worker {
		d.refuse(conn, true)
		return
	}
	peer, err := d.meet(host.Address)
	admitted := func() bool { return !peer.refused.Load() && d.keeps(host.Address) }
	if !admitted() {
		d.refuse(conn, givesNoReport(err))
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
		d.pass(inner, conn, admitted)
		_, _ = conn.Close(), inner.Close()
	}()
	d.pass(conn, inner, admitted)
	_, _ = conn.Close(), inner.Close()
	<-done
}

// refuse answers a request from a peer that we do not admit. The status 410 Gone makes the sender's etcd member stop, so we
// send it only with proof that the sender is out of date; our own member list might be the stale one. It is needed only for
// senders that give no report, because the others work out for themselves whether our data is newer.
func (d *peerDoor) refuse(conn net.Conn, mayStop bool) {
	request, err := http.ReadRequest(bufio.NewReader(io.LimitReader(conn, peerBuffer)))
	if err != nil {
		return
	}
	sender, err := types.IDFromString(request.Header.Get("X-Server-From"))
	// A restore gives the cluster a new ID. The former members keep the old one.
	replaced := request.Header.Get("X-Etcd-Cluster-ID") != d.member.Cluster().ID().String() && d.member.Leader() != 0
	status := "503 Service Unavailable"
	if mayStop && err == nil && (d.member.IsIDRemoved(uint64(sender)) || replaced) {
		status = "410 Gone"
	}
	// etcd ignores a reply without a compatible server version.
	_, _ = io.WriteString(conn, "HTTP/1.1 "+status+"\r\nX-Server-Version: "+version.Version+"\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
}

// pass copies a peer connection in one direction, for as long as the peer is admitted.
func (d *peerDoor) pass(to, from net.Conn, admitted func() bool) {
	buffer := make([]byte, peerBuffer)
	for {
		n, err := from.Read(buffer)
		if n > 0 {
			_ = to.SetWriteDeadline(time.Now().Add(peerSilence))
			if !admitted() {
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

// keeps reports whether a host is an etcd member, according to the local copy of the member list.
//
// The local copy may be stale after the local member was down, but it still includes the current leader. That is
// because no member can have been added meanwhile: while one of three members is down, the only membership change that
// the other two can make is to remove it.
//
// A new member that restarts before it has caught up has an incomplete list, without itself. Until the leader has sent
// the rest, the member's initial peers count too.
func (d *peerDoor) keeps(host netip.Addr) bool {
	cluster, own := d.member.Cluster(), d.member.MemberID()
	url := at(host, membership.PeerPort)[0].String()
	for _, m := range cluster.Members() {
		if slices.Contains(m.PeerURLs, url) {
			return true
		}
	}
	return cluster.Member(own) == nil && !d.member.IsIDRemoved(uint64(own)) && slices.Contains(d.initial, host)
}
