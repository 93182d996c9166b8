package nflog

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/netstate"
)

func FuzzParse(f *testing.F) {
	const v4, v6, ports = "0a000001 0a000002 ", "fd000000000000000000000000000001 fd000000000000000000000000000002 ", "9c40 0050"
	for text, want := range map[string]string{
		"45000000 00004000 40060000 " + v4 + ports:                "tcp 10.0.0.1:40000 10.0.0.2:80",
		"46000000 00002000 40110000 " + v4 + "01010101" + ports:   "udp 10.0.0.1:40000 10.0.0.2:80",
		"45000000 00000000 402f0000 " + v4 + ports:                "47 10.0.0.1:0 10.0.0.2:0",
		"45000000 00000000 40060000 " + v4 + "9c":                 "tcp 10.0.0.1:0 10.0.0.2:0",
		"60000000 00003a40 " + v6 + "80000000 00000000":           "1 [fd00::1]:0 [fd00::2]:0",
		"60000000 00002c40 " + v6 + "11000001 00000000" + ports:   "udp [fd00::1]:40000 [fd00::2]:80",
		"60000000 00003c40 " + v6 + "06ff0000 00000000" + ports:   "tcp [fd00::1]:0 [fd00::2]:0",
		"60000000 00002c40 " + v6 + "11000008 00000000" + ports:   "",
		"45000000 00000001 40110000 " + v4 + ports:                "",
		"4f000000 00000000 40060000 " + v4 + ports:                "",
		"00010800 06040001 020000000001 0a000001 000000000000 0a": "",
	} {
		packet, err := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
		if err != nil {
			f.Fatal(err)
		}
		var p netstate.LoggedPacket
		got := ""
		if parse(packet, &p) {
			got = fmt.Sprint(p.Protocol, " ", p.From, " ", p.To)
		}
		if got != want {
			f.Errorf("%s: got %q, want %q", text, got, want)
		}
		f.Add(packet)
	}
	f.Fuzz(func(t *testing.T, packet []byte) {
		var p netstate.LoggedPacket
		if parse(packet, &p) && (!p.From.IsValid() || p.From.Addr().Is4() != p.To.Addr().Is4()) {
			t.Errorf("%x: got %+v", packet, p)
		}
	})
}
