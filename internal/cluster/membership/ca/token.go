package ca

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// partSize is the size in bytes of each of a join token's two parts, the CA fingerprint and the secret. 160 bits cannot
// be guessed, and encode to base32 without spare bits, so each token has exactly one spelling.
const partSize = 20

// Fingerprint is the first 160 bits of the SHA-256 hash of a CA certificate.
type Fingerprint [partSize]byte

// Secret is the random part of a join token.
type Secret [partSize]byte

// Sum is the SHA-256 hash of a Secret. Only the hash is stored.
type Sum [sha256.Size]byte

// Token is a join token. Authority lets the joining host verify the cluster, and Secret lets the cluster verify the
// host.
type Token struct {
	Authority Fingerprint
	Secret    Secret
}

// tokenPrefix is the prefix of every token. It includes the format version.
const tokenPrefix = "dnet-1-"

// Invite generates a join token with a new random secret.
func (a *Authority) Invite() Token {
	t := Token{Authority: a.Fingerprint()}
	rand.Read(t.Secret[:]) //nolint:errcheck // never fails, by its documentation
	return t
}

// Sum returns the secret's hash. The secret is random, so a single round of SHA-256 is enough.
func (s Secret) Sum() Sum { return sha256.Sum256(s[:]) }

// tokenEncoding returns the base32 encoding of join tokens. Its alphabet has lower-case letters and digits, and omits
// the easily confused characters l, o, 0 and 1.
func tokenEncoding() *base32.Encoding {
	return base32.NewEncoding("abcdefghijkmnpqrstuvwxyz23456789").WithPadding(base32.NoPadding)
}

// String returns the token in the form that ParseToken reads. It has only letters, digits and dashes, so it can be
// selected with a double click and needs no shell quoting.
func (t Token) String() string {
	return tokenPrefix + tokenEncoding().EncodeToString(t.Authority[:]) + "-" + t.Secret.String()
}

// String returns the secret in base32, as ParseSecret reads it.
func (s Secret) String() string { return tokenEncoding().EncodeToString(s[:]) }

// ParseToken parses a join token. Errors never include the token, since they may be logged.
func ParseToken(text string) (t Token, err error) {
	const op = "token"
	rest, ok := strings.CutPrefix(text, tokenPrefix)
	if !ok {
		return Token{}, cnm.E(op, cnm.Invalid, errors.New("does not begin with "+tokenPrefix+`; copy the whole line that "dnet cluster token" prints`))
	}
	authority, secret, _ := strings.Cut(rest, "-")
	if !parsePart(authority, t.Authority[:]) || !parsePart(secret, t.Secret[:]) {
		return Token{}, cnm.E(op, cnm.Invalid, errors.New(`is truncated or altered; copy the whole line that "dnet cluster token" prints`))
	}
	return t, nil
}

// ParseSecret parses a token's secret, and reports whether it is well formed.
func ParseSecret(text string) (s Secret, ok bool) {
	ok = parsePart(text, s[:])
	return s, ok
}

func parsePart(text string, into []byte) bool {
	if len(text) != tokenEncoding().EncodedLen(len(into)) {
		return false
	}
	_, err := tokenEncoding().Decode(into, []byte(text))
	// The decoder skips newlines and reads the byte 0xff as padding, so compare the text with the canonical form.
	return err == nil && tokenEncoding().EncodeToString(into) == text
}
