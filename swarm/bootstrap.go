package main

import (
	"context"
	"crypto/tls"

	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/connectionbroker"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	noalpn "google.golang.org/grpc/experimental/credentials"
)

// A Docker 20.10 manager stops offering the ALPN protocol h2 once its certificate has changed, as after a promotion or a CA rotation.
// swarmkit's credentials for joining require it, so this file replaces them. Those that a member uses do not.

// downloadCA downloads and stores the swarm's CA certificate, if its hash is the one in the token.
func downloadCA(ctx context.Context, paths ca.CertPaths, token string, managers *connectionbroker.Broker) (ca.RootCA, error) {
	unverified := noalpn.NewTLSWithALPNDisabled(&tls.Config{InsecureSkipVerify: true}) //nolint:gosec // the token's hash authenticates the reply
	conn, err := managers.SelectRemote(grpc.WithTransportCredentials(unverified))
	if err != nil {
		return ca.RootCA{}, err
	}
	defer conn.ClientConn.Close() //nolint:errcheck // nothing is left to send
	// A broker with a local connection returns it instead of dialling with swarmkit's credentials.
	fixed := newManagers()
	fixed.SetLocalConn(conn.ClientConn)
	return ca.DownloadRootCA(ctx, paths, token, fixed)
}

// joinCredentials returns the credentials for requesting the first certificate. They verify the manager against the CA.
func joinCredentials(root *ca.RootCA) credentials.TransportCredentials {
	return noalpn.NewTLSWithALPNDisabled(&tls.Config{ServerName: ca.CARole, RootCAs: root.Pool, MinVersion: tls.VersionTLS12})
}
