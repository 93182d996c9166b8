package agent

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func TestListeningPorts(t *testing.T) {
	const heading = "  sl  local_address rem_address   st tx_queue rx_queue\n"

	table := func(rows ...string) *fstest.MapFile {
		text := heading
		for i, row := range rows {
			local, state, _ := strings.Cut(row, " ")
			text += fmt.Sprintf("%4d: %s 00000000:0000 %s 00000000:00000000\n", i, local, state)
		}
		return &fstest.MapFile{Data: []byte(text)}
	}

	// The loopback addresses read the same in either byte order.
	ports := readListeningPorts(fstest.MapFS{
		"tcp":  table("00000000:1F90 0A", "7F00007F:0035 0A", "0A00000A:0050 0A", "0A00000A:9C40 01"),
		"tcp6": table(strings.Repeat("0", 32)+":1F90 0A", strings.Repeat("0", 32)+":01BB 0A"),
		"udp":  table("0A00000A:9C41 01", "00000000:0035 07", "7F00007F:0036 07", "nonsense 07"),
	})

	if got := fmt.Sprint(ports); got != "[80/tcp 443/tcp 8080/tcp 53/udp]" {
		t.Errorf("the ports are %s", got)
	}
}

func TestLoopbackIsNotListening(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer listener.Close() //nolint:errcheck // it has no connection

	c, _ := connect(t, "")
	ports, err := c.ListListeningPorts(t.Context(), os.Getpid())
	if own := (Port{"tcp", listener.Addr().(*net.TCPAddr).AddrPort().Port()}); err != nil || slices.Contains(ports, own) {
		t.Errorf("with a listener at %s, the ports are %v, %v", listener.Addr(), ports, err)
	}

	const noProcess = 1 << 30
	if ports, err := c.ListListeningPorts(t.Context(), noProcess); err != nil || len(ports) > 0 {
		t.Errorf("a process that has ended has the ports %v, %v", ports, err)
	}
}

func FuzzParseSocketTable(f *testing.F) {
	f.Add("0: 0100007F:0050 00000000:0000 0A\n1: 000000:0 0 0A")
	f.Fuzz(func(t *testing.T, text string) {
		if ports := parseSocketTable(strings.NewReader(text), "tcp"); len(ports) > strings.Count(text, stateListening) {
			t.Errorf("%q has the ports %v", text, ports)
		}
	})
}

func TestCountConnections(t *testing.T) {
	table := &fstest.MapFile{Data: []byte(`  sl  local_address rem_address   st
 0: 00000000:0050 00000000:0000 0A
 1: 0A00000A:0050 0A01010A:9C40 01
 2: 0A00000A:0050 0A01010A:9C41 03
 3: 0A00000A:0050 0A01010A:9C42 06
 4: 0A00000A:0050 0A00000A:9C43 01
 5: 7F00007F:0050 7F01017F:9C44 01
 6: 0A00000A:9C45 0A01010A:0050 01
`)}

	if got := countConnections(fstest.MapFS{"tcp": table}, []uint16{80}); got != 2 {
		t.Errorf("%d connections of other namespaces are open, want 2", got)
	}
}
