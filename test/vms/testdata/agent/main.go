// Command agent is all that runs in a test's guest. It configures eth0 from the kernel's command line, or from its arguments
// if it is not the first process. It then serves HTTP on port 80, and answers on port 90 with its name and the client's address.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const bulk = 4 << 20

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	words := os.Args[1:]
	if os.Getpid() == 1 {
		words = boot()
	}

	settings := make(map[string][]string)
	for _, word := range words {
		key, value, _ := strings.Cut(word, "=")
		settings[key] = strings.Split(value, map[string]string{"ip": ":", "ip6": ","}[key])
	}

	name, server := configure(settings["ip"], settings["ip6"])
	go answerStreams(name, must(net.Listen("tcp", ":90")))
	go answerDatagrams(name, must(net.ListenPacket("udp", ":90")))

	http.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "hello from", name) })
	http.HandleFunc("/bulk", func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write(must(io.ReadAll(io.LimitReader(r.Body, bulk))))
	})
	http.HandleFunc("/ask", func(w http.ResponseWriter, r *http.Request) { relay(w, r, server) })
	check(http.ListenAndServe(":80", nil))
}

// boot loads the card's driver, and returns the kernel's command line.
func boot() []string {
	check(unix.Mount("proc", "/proc", "proc", 0, ""))
	for _, path := range must(filepath.Glob("/modules/*")) {
		check(unix.InitModule(must(os.ReadFile(path)), ""))
	}
	return strings.Fields(string(must(os.ReadFile("/proc/cmdline"))))
}

// configure does what an initramfs does with "ip=", which Debian's kernels do not read themselves. It leaves the MTU at 1500.
func configure(ip, ip6 []string) (name, server string) {
	check(netlink.LinkSetUp(must(netlink.LinkByName("lo")))) // without it, Go listens on IPv4 only

	link := must(netlink.LinkByName(ip[5]))
	check(netlink.LinkSetUp(link))
	check(netlink.AddrAdd(link, &netlink.Addr{IPNet: &net.IPNet{IP: net.ParseIP(ip[0]), Mask: net.IPMask(net.ParseIP(ip[3]).To4())}}))
	check(netlink.RouteAdd(&netlink.Route{Gw: net.ParseIP(ip[2])}))

	if len(ip6) == 2 {
		address := must(netlink.ParseAddr(ip6[0]))
		address.Flags = unix.IFA_F_NODAD
		check(netlink.AddrAdd(link, address))
		check(netlink.RouteAdd(&netlink.Route{Gw: net.ParseIP(ip6[1])}))
	}
	return ip[4], ip[7]
}

func describe(name string, client net.Addr) []byte {
	return fmt.Append(nil, name, " ", netip.MustParseAddrPort(client.String()).Addr().Unmap())
}

func answerStreams(name string, listener net.Listener) {
	for {
		conn := must(listener.Accept())
		_, _ = conn.Write(describe(name, conn.RemoteAddr()))
		_ = conn.Close()
	}
}

func answerDatagrams(name string, conn net.PacketConn) {
	for {
		_, client, err := conn.ReadFrom(make([]byte, 1))
		check(err)
		_, _ = conn.WriteTo(describe(name, client), client)
	}
}

// relay connects to a server, and copies to w what that sends, or the error. Over TCP it goes on until the server closes the
// connection. The lookup uses the same protocol as the connection.
func relay(w http.ResponseWriter, r *http.Request, server string) {
	network, limit := r.FormValue("network"), time.Duration(must(strconv.ParseInt(r.FormValue("limit"), 10, 64)))
	dialer := net.Dialer{Timeout: limit, Resolver: &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network[:3], server+":53")
	}}}

	conn, err := dialer.Dial(network, r.FormValue("address"))
	if err != nil {
		fmt.Fprint(w, "error: ", err)
		return
	}
	defer conn.Close()

	isUDP := strings.HasPrefix(network, "udp")
	if isUDP {
		_, _ = conn.Write([]byte("?"))
	}

	check(conn.SetDeadline(time.Now().Add(limit)))
	for buffer := make([]byte, 100); ; {
		n, err := conn.Read(buffer)
		_, _ = w.Write(buffer[:n])
		w.(http.Flusher).Flush()
		if err != nil && err != io.EOF {
			fmt.Fprint(w, "error: ", err)
		}
		if err != nil || isUDP {
			return
		}
	}
}
