package dnet

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cluster/nat/relay"
	"github.com/docker/libnetwork/test/fixture"
)

// role names a column of the table of listeners.
type role string

const (
	noCredential   role = "none"
	selfSigned     role = "self-signed"
	ofOtherCluster role = "another cluster's"
	expired        role = "expired"
	ofWorker       role = "a worker's"
	// ofAdministrator is of a host that is no etcd member, and ofRemoved is the same host's after its removal.
	ofAdministrator role = "an administrator's"
	ofRemoved       role = "a removed host's"
	ofMember        role = "an etcd member's"
	// ofOperator has the API's certificate and token and the page's URL, and nothing of the cluster.
	ofOperator role = "the operator's"
)

const apiToken = "0123456789abcdef"

// credential is what a client presents, at whichever listener asks.
type credential struct {
	// cluster and api are the certificates for the cluster's listeners and for the API. They are empty for none.
	cluster, api tls.Certificate
	// token is the secret of a join token, or the API's token. page is the secret in the web page's URL.
	token, page string
	// user and password are for the relay.
	user, password string
}

// apiAuthority is the CA of the TCP API, which is not the cluster's.
type apiAuthority struct {
	*ca.Authority
	operator tls.Certificate
	// flags make a daemon use it.
	flags []string
}

func newAPIAuthority(t *testing.T, folder string) apiAuthority {
	authority, err := ca.New()
	fixture.OK(t, err)
	own, _, err := authority.PEM()
	fixture.OK(t, err)
	request, key, err := ca.Request()
	fixture.OK(t, err)
	certificate, err := authority.Issue(request, ca.Host{ID: "api", Address: netip.MustParseAddr("192.0.2.1")})
	fixture.OK(t, err)
	api := apiAuthority{Authority: authority}
	api.operator, err = tls.X509KeyPair(certificate, key)
	fixture.OK(t, err)
	for flag, content := range map[string][]byte{"tlscacert": own, "tlscert": certificate, "tlskey": key} {
		file := filepath.Join(folder, flag)
		fixture.OK(t, os.WriteFile(file, content, 0o600))
		api.flags = append(api.flags, "--"+flag, file)
	}
	return api
}

// collectCredentials returns the table's columns. revoked is the command with which the administrator has joined.
//
// The invalid certificates are copies of the most privileged ones, with the same name and key, so that only the flaw can explain a refusal.
func (l *listening) collectCredentials(t *testing.T, api apiAuthority, revoked []string) map[role]credential {
	m := l.member
	authority, err := membership.In(m.folder + "/data").Authority()
	fixture.OK(t, err)
	other, err := ca.New()
	fixture.OK(t, err)
	invite := func(flags ...string) string {
		return secretOf(t, joinLine(t, m.dnet(append([]string{"cluster", "token"}, flags...)...)))
	}
	token := invite()
	member, administrator := l.credentialOf(t, m, token), l.credentialOf(t, l.administrator, token)
	removed := administrator
	removed.token = secretOf(t, revoked)
	invalid := func(token string, clusterCA, apiCA *ca.Authority, end time.Time) credential {
		return credential{
			cluster: reissue(t, member.cluster, clusterCA, end), api: reissue(t, api.operator, apiCA, end),
			token: token, page: token, user: member.user, password: token,
		}
	}
	past, future := time.Now().Add(-time.Minute), time.Now().Add(time.Hour)
	all := map[role]credential{
		noCredential:    {user: member.user},
		selfSigned:      invalid(ca.Secret{}.String(), nil, nil, future),
		ofOtherCluster:  invalid(other.Invite().Secret.String(), other, other, future),
		ofWorker:        l.credentialOf(t, l.worker, invite("--role", "worker")),
		ofAdministrator: administrator,
		ofRemoved:       removed,
		ofMember:        member,
		ofOperator:      {cluster: api.operator, api: api.operator, token: apiToken, page: l.startWeb(t), user: member.user, password: apiToken},
	}
	all[expired] = invalid(invite("--ttl", "1s"), authority, api.Authority, past) // last, as a new token deletes the expired ones
	l.expiry = time.Now().Add(time.Second)
	return all
}

func secretOf(t *testing.T, joinCommand []string) string {
	token, err := ca.ParseToken(joinCommand[len(joinCommand)-1])
	fixture.OK(t, err)
	return token.Secret.String()
}

// credentialOf returns a host's certificate and its password for the member's relay, with a join token.
func (l *listening) credentialOf(t *testing.T, m *machine, token string) credential {
	folder := membership.In(m.folder + "/data")
	certificate, err := tls.LoadX509KeyPair(folder.CertificateFile(), folder.KeyFile())
	fixture.OK(t, err)
	c := credential{cluster: certificate, api: certificate, token: token, page: token, user: certificate.Leaf.Subject.CommonName}
	m.await("its password for the relay", func() error {
		config, err := relay.Directory(l.member.folder + "/run/relay").Read()
		if err != nil {
			return err
		}
		if c.password = config.Passwords[c.user]; c.password == "" {
			return errors.New("the relay has none")
		}
		return nil
	}, l.member.daemon.log)
	return c
}

// reissue returns a copy of a certificate that is valid until end, signed by a CA or, with nil, by its own key.
func reissue(t *testing.T, original tls.Certificate, by *ca.Authority, end time.Time) tls.Certificate {
	template := *original.Leaf
	template.NotAfter = end
	parent, signer := &template, original.PrivateKey.(crypto.Signer)
	if by != nil {
		own := by.ServerTLS().Certificates[0]
		parent, signer = own.Leaf, own.PrivateKey.(crypto.Signer)
	}
	der, err := x509.CreateCertificate(rand.Reader, &template, parent, template.PublicKey, signer)
	fixture.OK(t, err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: original.PrivateKey}
}
