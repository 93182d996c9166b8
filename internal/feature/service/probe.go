package service

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

var errClusterExec = errors.New("exec health checks are not allowed on cluster networks; use " + cnm.NetworkCheckSyntax)

// runHealthCheck runs a health check once, in the container's namespace: see cnm.ParseHealthCheck.
func (f *Feature) runHealthCheck(ctx context.Context, n *cnm.Network, namespace string, addresses []netip.Addr, text string) error {
	check, err := cnm.ParseHealthCheck(text)
	if err != nil {
		return err
	}
	return f.runParsedCheck(ctx, n, namespace, addresses, check)
}

func (f *Feature) runParsedCheck(ctx context.Context, n *cnm.Network, namespace string, addresses []netip.Addr, check cnm.HealthCheck) error {
	dial := func() (net.Conn, error) {
		if len(addresses) == 0 {
			return nil, errors.New("the backend has no address")
		}
		return f.Container.Dial(ctx, namespace, "tcp", netip.AddrPortFrom(addresses[0], check.Port).String())
	}
	switch check.Protocol {
	case cnm.CheckExec:
		if n == nil || n.Scope == cnm.Global { // refuse to run the command, because any host of the cluster may have written it
			return errClusterExec
		}
		return f.Container.Run(ctx, namespace, check.Command)
	case cnm.CheckTCP:
		conn, err := dial()
		if err != nil {
			return err
		}
		return conn.Close()
	case cnm.CheckHTTP:
		conn, err := dial()
		if err != nil {
			return err
		}
		return requestStatus(ctx, conn, addresses[0], check.Path)
	}
	return fmt.Errorf("this host cannot run a health check of type %q", check.Protocol)
}

// requestStatus sends an HTTP request, and returns an error unless the status is from 200 to 399. It closes the connection.
func requestStatus(ctx context.Context, conn net.Conn, host netip.Addr, path string) error {
	defer conn.Close() //nolint:errcheck // it was only read
	deadline, _ := ctx.Deadline()
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.0\r\nHost: %s\r\nConnection: close\r\n\r\n", path, host); err != nil {
		return err
	}
	const longest = 128 // enough for any valid HTTP status line
	line, err := bufio.NewReaderSize(conn, longest).ReadSlice('\n')
	if err != nil && !errors.Is(err, bufio.ErrBufferFull) && len(line) == 0 {
		return err
	}
	fields := strings.Fields(string(line))
	if err != nil || len(fields) < 2 || !strings.HasPrefix(fields[0], "HTTP/1.") {
		return fmt.Errorf("its answer is not HTTP: %q", line)
	}
	if status, err := strconv.Atoi(fields[1]); err != nil || status < 200 || status > 399 {
		return fmt.Errorf("it answers with status %s", fields[1])
	}
	return nil
}
