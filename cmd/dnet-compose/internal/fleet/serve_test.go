package fleet

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

// deafCommand is the connection to a command that reads no input. It prints its output after the input has ended.
type deafCommand struct {
	output   io.Reader
	ended    chan struct{}
	endInput func()
}

func (c deafCommand) RoundTrip(r *http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusSwitchingProtocols, ProtoMajor: 1, ProtoMinor: 1, Header: r.Header, Body: c}, nil
}

func (deafCommand) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

func (c deafCommand) Read(text []byte) (int, error) {
	<-c.ended
	return c.output.Read(text)
}

func (c deafCommand) CloseWrite() error {
	c.endInput()
	return io.ErrClosedPipe
}

func (deafCommand) Close() error { return nil }

func TestUnreadInputLosesNoOutput(t *testing.T) {
	command := deafCommand{output: strings.NewReader("error in line 1"), ended: make(chan struct{})}
	command.endInput = sync.OnceFunc(func() { close(command.ended) })
	server := httptest.NewServer(newDockerProxy("host", command).Handler)
	defer server.Close()
	defer command.endInput()

	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"tcp"}}
	reply, err := server.Client().Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close() //nolint:errcheck // read only

	conn := reply.Body.(halfCloser)
	if _, err := conn.Write(make([]byte, 1<<20)); err != nil {
		t.Fatal(err)
	}
	if err := conn.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if output, err := io.ReadAll(conn); string(output) != "error in line 1" || err != nil {
		t.Errorf("the client gets %q, %v", output, err)
	}
}
