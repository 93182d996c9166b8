package ca

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// partSize is the size in bytes of each part of a token: nobody guesses 160 bits, and in base 32 they have no
// spare ones, so that a token is written in one way.
const partSize = 20

// Fingerprint is the beginning of the SHA-256 sum of an authority's certificate.
type Fingerprint [partSize]byte

// Secret is what proves that a host was invited.
type Secret [partSize]byte

// Sum is what is kept of a secret.
type Sum [sha256.Size]byte

// Token is what a host needs to join a cluster: by whom to be let in, and why.
type Token struct {
	Authority Fingerprint
	Secret    Secret
}

// tokenStart tells people what a token is, and programs in which form it is.
const tokenStart = "dnet-1-"

// Invite makes a token with a new secret.
func (a *Authority) Invite() Token {
	t := Token{Authority: a.Fingerprint()}
	rand.Read(t.Secret[:]) //nolint:errcheck // never fails, by its documentation
	return t
}

// Sum returns what is kept of the secret. It is random enough that one pass of a hash hides it.
func (s Secret) Sum() Sum { return sha256.Sum256(s[:]) }

// letters are digits and small letters that are not taken for each other.
func letters() *base32.Encoding {
	return base32.NewEncoding("abcdefghijkmnpqrstuvwxyz23456789").WithPadding(base32.NoPadding)
}

// String returns the form that ParseToken reads: letters, digits and dashes, which a double click selects
// and no shell changes.
func (t Token) String() string {
	return tokenStart + letters().EncodeToString(t.Authority[:]) + "-" + t.Secret.String()
}

// String returns the form that ParseSecret reads.
func (s Secret) String() string { return letters().EncodeToString(s[:]) }

// ParseToken reads a token. Errors do not repeat it: they may be logged.
func ParseToken(text string) (t Token, err error) {
	const op = "token"
	rest, ok := strings.CutPrefix(text, tokenStart)
	if !ok {
		return Token{}, cnm.E(op, cnm.Invalid, errors.New("does not begin with "+tokenStart+`; copy the whole line that "dnet cluster token" prints`))
	}
	authority, secret, _ := strings.Cut(rest, "-")
	if !parsePart(authority, t.Authority[:]) || !parsePart(secret, t.Secret[:]) {
		return Token{}, cnm.E(op, cnm.Invalid, errors.New(`is truncated or altered; copy the whole line that "dnet cluster token" prints`))
	}
	return t, nil
}

// ParseSecret reads a secret, and reports whether it is one.
func ParseSecret(text string) (s Secret, ok bool) {
	ok = parsePart(text, s[:])
	return s, ok
}

func parsePart(text string, into []byte) bool {
	// The decoder skips line ends.
	if len(text) != letters().EncodedLen(len(into)) || strings.ContainsAny(text, "\r\n") {
		return false
	}
	_, err := letters().Decode(into, []byte(text))
	return err == nil
}
