package scenario

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/scenario/model"
)

// server echoes TCP and UDP at port 80. It reports each message, so a forbidden one counts even if the reply is lost.
type server struct {
	namespace string
	tcp       net.Listener
	udp       *net.UDPConn
	report    func(ticket uint32)
	group     sync.WaitGroup
}

// ticketSize is the length of the number that each message starts with.
const ticketSize = 4

func (l *lab) serve(at model.Source, name, namespace string) error {
	s := &server{namespace: namespace, report: func(ticket uint32) { l.arrived(ticket, name) }}
	err := kerneltest.Do(namespace, func() (err error) {
		if s.tcp, err = net.Listen("tcp", ":80"); err != nil {
			return err
		}
		s.udp, err = net.ListenUDP("udp", &net.UDPAddr{Port: 80})
		return err
	})
	if err != nil {
		return err
	}
	l.servers[at] = s
	raw, err := s.udp.SyscallConn()
	if err != nil {
		return err
	}
	controlErr := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1) })
	s.group.Go(s.streams)
	s.group.Go(s.datagrams)
	return errors.Join(controlErr, err)
}

func (s *server) streams() {
	open := new(sync.Map)
	defer open.Range(func(conn, _ any) bool { _ = conn.(net.Conn).Close(); return true })
	for {
		conn, err := s.tcp.Accept()
		if err != nil {
			return
		}
		open.Store(conn, true)
		s.group.Go(func() {
			defer func() { _ = conn.Close(); open.Delete(conn) }()
			_ = conn.SetDeadline(time.Now().Add(kerneltest.Limit))
			head := make([]byte, ticketSize)
			if _, err := io.ReadFull(conn, head); err == nil {
				s.report(binary.BigEndian.Uint32(head))
				_, _ = conn.Write(head)
				_, _ = io.Copy(conn, conn)
			}
		})
	}
}

// datagrams replies from the address that was asked, as a server on several networks must.
func (s *server) datagrams() {
	message, control := make([]byte, largeDatagram), make([]byte, unix.CmsgSpace(unix.SizeofInet6Pktinfo))
	for {
		n, _, _, from, err := s.udp.ReadMsgUDPAddrPort(message, control)
		if err != nil {
			return
		}
		s.report(binary.BigEndian.Uint32(message))
		asked := unix.Inet6Pktinfo{Addr: [16]byte(control[unix.CmsgLen(0):])}
		_, _, _ = s.udp.WriteMsgUDPAddrPort(message[:n], unix.PktInfo6(&asked), from)
	}
}

// closeSockets ends the servers and long-lived flows of sources.
func (l *lab) closeSockets(of func(model.Source) bool) {
	for source, s := range l.servers {
		if of(source) {
			_, _ = s.tcp.Close(), s.udp.Close()
			s.group.Wait()
			delete(l.servers, source)
		}
	}
	for p, f := range l.flows {
		if of(p.From) {
			_ = f.Close()
			delete(l.flows, p)
		}
	}
}
