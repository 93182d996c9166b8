package scenario

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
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
	// address is the IP address of the TCP listener, or empty for all addresses.
	address string
	// hosts and resolvConf are the paths of a container's files.
	hosts, resolvConf string
	tcp               net.Listener
	udp               *net.UDPConn
	lab               *lab
	name              string
	group             sync.WaitGroup
}

// ticketSize is the length of the number that each message starts with.
const ticketSize = 4

func (l *lab) serve(at model.Source, name, namespace string) error {
	return l.startServer(at, &server{namespace: namespace, lab: l, name: name})
}

func (l *lab) startServer(at model.Source, s *server) error {
	err := kerneltest.Do(s.namespace, func() (err error) {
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
	s.group.Go(s.datagrams)
	return errors.Join(controlErr, err, s.listen())
}

// listen starts the TCP server, which runs until s.tcp is closed.
func (s *server) listen() error {
	return kerneltest.Do(s.namespace, func() error {
		listener, err := net.Listen("tcp", s.address+":80")
		if err == nil {
			s.tcp = listener
			s.group.Go(func() { s.streams(listener) })
		}
		return err
	})
}

// serveContainer starts a container's server, and notes where its files are. The paths are those on its host.
func (l *lab) serveContainer(c model.Container, namespace, hosts, resolvConf string) error {
	at, h := model.Source{Container: c.Name, Host: c.Host}, l.host(c.Host)
	l.mu.Lock()
	if l.started == nil {
		l.started = make(map[string]time.Time)
	}
	l.started[c.Name] = time.Now()
	l.mu.Unlock()
	if err := l.serve(at, c.Name, h.path(namespace)); err != nil {
		return err
	}
	l.servers[at].hosts, l.servers[at].resolvConf = h.path(hosts), h.path(resolvConf)
	return nil
}

func (s *server) streams(listener net.Listener) {
	open := new(sync.Map)
	defer open.Range(func(conn, _ any) bool { _ = conn.(net.Conn).Close(); return true })
	for {
		conn, err := listener.Accept()
		if err != nil {
			s.ended(err)
			return
		}
		open.Store(conn, true)
		s.group.Go(func() {
			defer func() { _ = conn.Close(); open.Delete(conn) }()
			_ = conn.SetDeadline(time.Now().Add(cmp.Or(s.lab.lifetime, 2*(lostAfter+kerneltest.Limit))))
			head := make([]byte, ticketSize)
			_, err := io.ReadFull(conn, head)
			if string(head) == siteHeader[:ticketSize] {
				_, _ = io.CopyN(io.Discard, conn, int64(len(siteHeader)-ticketSize))
				_, err = io.ReadFull(conn, head)
			}
			if err == nil {
				s.lab.arrived(binary.BigEndian.Uint32(head), s.name)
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
			s.ended(err)
			return
		}
		number := binary.BigEndian.Uint32(message)
		s.lab.arrived(number, s.name)
		asked := unix.Inet6Pktinfo{Addr: [16]byte(control[unix.CmsgLen(0):])}
		if _, _, err := s.udp.WriteMsgUDPAddrPort(message[:n], unix.PktInfo6(&asked), from); err != nil {
			s.lab.replyFailed(number, s.name, err)
		}
	}
}

// ended fails the scenario unless the lab has closed the socket. A dead server would pass every probe that must not arrive.
func (s *server) ended(err error) {
	s.lab.mu.Lock()
	defer s.lab.mu.Unlock()
	if !errors.Is(err, net.ErrClosed) {
		s.lab.leaked = errors.Join(s.lab.leaked, fmt.Errorf("the test's server in %s has ended: %w", s.name, err))
	}
}

// closeSockets ends the servers and long-lived flows of sources.
func (l *lab) closeSockets(of func(model.Source) bool) {
	for source, s := range l.servers {
		if of(source) {
			_, _ = kerneltest.CloseListener(s.tcp), s.udp.Close()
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
