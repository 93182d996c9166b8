// Command responder is the program of the containers in test/parity. It answers on TCP and UDP ports 80 and 81 with its network namespace
// and the client's address, and exits at once on SIGTERM.
package main

import (
	"fmt"
	"log"
	"net"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	namespace, err := os.Readlink("/proc/self/ns/net")
	if err != nil {
		log.Fatal(err)
	}
	answer := func(client net.Addr) []byte {
		address, _, _ := net.SplitHostPort(client.String())
		return fmt.Appendln(nil, namespace, address)
	}
	for _, port := range []string{":81", ":80"} {
		// Only log errors. In a shared network namespace, another container already has the ports.
		go func() { log.Print(serveUDP(port, answer)) }()
		go func() { log.Print(serveTCP(port, answer)) }()
	}
	<-stop
}

func serveTCP(port string, answer func(net.Addr) []byte) error {
	listener, err := net.Listen("tcp", port)
	if err != nil {
		return err
	}
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		_, _ = conn.Write(answer(conn.RemoteAddr())) // the client notices
		_ = conn.Close()
	}
}

func serveUDP(port string, answer func(net.Addr) []byte) error {
	conn, err := net.ListenPacket("udp", port)
	if err != nil {
		return err
	}
	for {
		_, client, err := conn.ReadFrom(make([]byte, 64))
		if err != nil {
			return err
		}
		_, _ = conn.WriteTo(answer(client), client) // the client notices
	}
}
