package servername

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
)

// This file reads the first bytes that a client sends.

// protocol is what a client's first bytes turn out to be.
type protocol int

const (
	// incomplete means that more bytes are needed.
	incomplete protocol = iota
	// web is a TLS ClientHello or an HTTP/1 request header, with or without a name.
	web
	// malformed is a ClientHello or a request header that cannot be parsed. A more lenient server might find a name in it.
	malformed
	ssh
	other
)

// greeting is the start of a client's stream.
type greeting struct {
	protocol protocol
	// name is the TLS server name or the HTTP host, in lower case and without a final dot. It is empty if the client sent
	// none, or sent an IP address.
	name string
	// size is the number of bytes on which the other fields depend.
	size int
}

// Sizes and types of the TLS record layer and handshake protocol (RFC 8446 sections 4 and 5.1).
const (
	recordHeader, handshakeHeader = 5, 4
	recordHandshake, majorVersion = 22, 3
)

const (
	sshPrefix = "SSH-2.0-" // RFC 4253 section 4.2
	// maxMethod is the longest HTTP method that is recognised. The longest registered one has 17 characters.
	maxMethod = 32
)

var errRead = errors.New("the ClientHello has been read")

// readGreeting classifies the first bytes of a client's stream, of which there must be at least one.
func readGreeting(stream []byte) greeting {
	switch {
	case stream[0] == recordHandshake:
		return readTLS(stream)
	case bytes.HasPrefix(stream, []byte(sshPrefix)):
		return greeting{protocol: ssh, size: len(sshPrefix)}
	case strings.HasPrefix(sshPrefix, string(stream[:min(len(stream), len(sshPrefix))])):
		return greeting{}
	}

	return readHTTP(stream)
}

func readTLS(stream []byte) greeting {
	if len(stream) > 1 && stream[1] != majorVersion {
		return greeting{protocol: other, size: 2}
	}

	size := measureHandshake(stream)
	if size == 0 {
		return greeting{}
	}

	g := greeting{protocol: malformed, size: size}
	config := &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		g.protocol, g.name = web, plainName(hello.ServerName)
		return nil, errRead
	}}
	_ = tls.Server(replay{from: bytes.NewReader(stream[:size])}, config).Handshake() // always fails, with errRead at best

	return g
}

// measureHandshake returns the size of the TLS records that carry the first handshake message, or zero if they have not all
// arrived. If a record of another type comes first, the size ends with that record's header.
func measureHandshake(stream []byte) (size int) {
	header, carried := make([]byte, 0, handshakeHeader), 0
	for len(stream)-size >= recordHeader {
		length := int(binary.BigEndian.Uint16(stream[size+3:]))
		if stream[size] != recordHandshake || length == 0 {
			return size + recordHeader
		}

		if size += recordHeader + length; size > len(stream) {
			break
		}

		header = append(header, stream[size-length:][:min(length, handshakeHeader-len(header))]...)
		carried += length
		if len(header) == handshakeHeader && carried-handshakeHeader >= int(binary.BigEndian.Uint32(header)&0xffffff) {
			return size
		}
	}

	return 0
}

// replay is a connection that yields recorded bytes, and discards what is written to it.
type replay struct {
	net.Conn
	from io.Reader
}

func (r replay) Read(b []byte) (int, error) { return r.from.Read(b) }
func (replay) Write(b []byte) (int, error)  { return len(b), nil }

func readHTTP(stream []byte) greeting {
	request := bytes.TrimLeft(stream, "\r\n") // servers skip empty lines (RFC 9112 section 2.2)
	skipped := len(stream) - len(request)

	// Most other protocols show at once, by a character that no method has.
	method := request[:min(len(request), maxMethod+1)]
	switch end := bytes.IndexFunc(method, isNotInMethod); {
	case end < 0 && len(method) <= maxMethod:
		return greeting{}
	case end < 0:
		return greeting{protocol: other, size: skipped + len(method)}
	case end == 0, method[end] != ' ' && method[end] != '\t':
		return greeting{protocol: other, size: skipped + end + 1}
	}

	line, _, isWhole := bytes.Cut(request, []byte("\n"))
	if !isWhole {
		return greeting{}
	}
	if !bytes.Contains(bytes.ToUpper(line), []byte("HTTP/")) {
		return greeting{protocol: other, size: skipped + len(line) + 1}
	}

	size := measureHeader(request)
	if size == 0 {
		return greeting{}
	}

	parsed, err := http.ReadRequest(bufio.NewReaderSize(bytes.NewReader(request[:size]), size))
	if err != nil {
		return greeting{protocol: malformed, size: skipped + size}
	}

	host, _, err := net.SplitHostPort(parsed.Host)
	if err != nil {
		host = parsed.Host
	}

	return greeting{protocol: web, name: plainName(host), size: skipped + size}
}

func isNotInMethod(r rune) bool {
	isUpper, isLower := r >= 'A' && r <= 'Z', r >= 'a' && r <= 'z'

	return !isUpper && !isLower && r != '-' && r != '_'
}

// measureHeader returns the size of an HTTP header with its final empty line, or zero if that line has not arrived.
func measureHeader(request []byte) (size int) {
	for line := range bytes.Lines(request) {
		if size += len(line); string(line) == "\n" || string(line) == "\r\n" {
			return size
		}
	}

	return 0
}

func plainName(name string) string {
	if _, err := netip.ParseAddr(strings.Trim(name, "[]")); err == nil {
		return ""
	}

	// Change only ASCII letters. strings.ToLower would turn the Kelvin sign into a "k".
	return strings.Map(func(r rune) rune {
		if r >= 'A' && r <= 'Z' {
			return r - 'A' + 'a'
		}
		return r
	}, strings.TrimSuffix(name, "."))
}
