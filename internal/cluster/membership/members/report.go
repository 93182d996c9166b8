package members

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
)

// A member gives its lineage.Report at the peer port, because etcd serves its client port only once it has had quorum.
// The asker chooses reportProtocol in the TLS handshake (ALPN), and each side then sends one JSON value.

const (
	reportProtocol = "dnet-report"
	// maxReport is the maximum size of a question or a report, in bytes.
	maxReport = 64 << 10
	// ReportTime is how long a member may take to prepare its report. An asker waits twice as long.
	ReportTime = time.Second
)

// Ask returns the report of the etcd member on a host.
func Ask(ctx context.Context, at netip.Addr, access membership.Access, question lineage.Question) (*lineage.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*ReportTime)
	defer cancel()
	plain, err := access.Dial(ctx, netip.AddrPortFrom(at, membership.PeerPort).String())
	if err != nil {
		return nil, err
	}
	defer plain.Close() //nolint:errcheck // the answer was read, or is not wanted
	defer context.AfterFunc(ctx, func() { _ = plain.Close() })()
	configuration := access.TLS.Clone()
	configuration.ServerName, configuration.NextProtos = at.String(), []string{reportProtocol}
	conn := tls.Client(plain, configuration)
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	if !WantsReport(conn) {
		return nil, errors.New("the etcd member gives no report")
	}
	report := new(lineage.Report)
	if err := json.NewEncoder(conn).Encode(question); err != nil {
		return nil, err
	}
	if err := json.NewDecoder(io.LimitReader(conn, maxReport)).Decode(report); err != nil {
		return nil, err
	}
	return report, nil
}

// OfferReports extends the TLS configuration of etcd's peer port, so that clients can select reportProtocol by ALPN.
func OfferReports(peers *tls.Config) *tls.Config {
	out, reports := peers.Clone(), peers.Clone()
	reports.NextProtos, reports.SessionTicketsDisabled = []string{reportProtocol}, true
	out.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if slices.Contains(hello.SupportedProtos, reportProtocol) {
			return reports, nil
		}
		return peers, nil
	}
	return out
}

// WantsReport reports whether the client has selected reportProtocol. The TLS handshake must be complete.
func WantsReport(conn *tls.Conn) bool {
	return conn.ConnectionState().NegotiatedProtocol == reportProtocol
}

// Answer reads a question from conn and sends the report. It ignores errors, which the client sees as a missing reply.
func Answer(conn *tls.Conn, report func(lineage.Question) *lineage.Report) {
	var question lineage.Question
	if json.NewDecoder(io.LimitReader(conn, maxReport)).Decode(&question) == nil {
		_ = json.NewEncoder(conn).Encode(report(question))
	}
}
