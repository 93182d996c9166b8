package service

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

var errClusterExec = errors.New("exec health checks are not allowed on cluster networks; use tcp:PORT or http:PORT/PATH")

// runHealthCheck runs a health check once, in the container's namespace: see cnm.ParseHealthCheck. An HTTP check needs a status from 200 to 399.
func (f *Feature) runHealthCheck(ctx context.Context, n *cnm.Network, namespace string, addresses []netip.Addr, text string) error {
	check, err := cnm.ParseHealthCheck(text)
	if err != nil {
		return err
	}
	if check.Protocol == "exec" {
		if n == nil || n.Scope == cnm.Global { // refuse to run the command, because any host of the cluster may have written it
			return errClusterExec
		}
		return f.Container.Run(ctx, namespace, check.Command)
	}
	if len(addresses) == 0 {
		return errors.New("the backend has no address")
	}
	conn, err := f.Container.Dial(ctx, namespace, "tcp", netip.AddrPortFrom(addresses[0], check.Port).String())
	if err != nil || check.Protocol == "tcp" {
		if err == nil {
			err = conn.Close()
		}
		return err
	}
	defer conn.Close() //nolint:errcheck // it was only read
	deadline, _ := ctx.Deadline()
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.0\r\nHost: %s\r\nConnection: close\r\n\r\n", check.Path, addresses[0]); err != nil {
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
