package resolvconf

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/util/atomicfile"
)

const (
	mark     = "# libnetwork: " // prefix of the comment lines that Render writes and Parse skips
	hashMark = mark + "hash "
)

// usedServers is the number of name servers that libc uses (MAXNS in resolv.conf(5)).
const usedServers = 3

// Render returns the file's text. Comment lines in it name the source, usually a path, and list the changes made and
// any warnings. The last line holds the hash that [Modified] checks. The output is deterministic. Invalid server
// addresses are omitted.
func (f *File) Render(source string) []byte {
	var b bytes.Buffer
	b.WriteString(mark + "made from " + oneLine(source) + "; if you change this file, it stays as you leave it\n")
	for _, note := range f.notes {
		b.WriteString(mark + note + "\n")
	}
	servers := slices.DeleteFunc(slices.Clone(f.Servers), func(a netip.Addr) bool { return !writable(a) })
	switch {
	case len(servers) == 0:
		b.WriteString(mark + "there is no name server: libc asks 127.0.0.1 in the container then\n")
	case len(servers) > usedServers:
		b.WriteString(mark + "libc asks only the first three name servers\n")
	}
	for _, server := range servers {
		b.WriteString("nameserver " + server.String() + "\n")
	}
	writeList(&b, "search", f.Search)
	writeList(&b, "options", f.Options)
	for _, line := range f.others {
		b.WriteString(line + "\n")
	}
	b.WriteString(hashMark + hash(b.Bytes()) + "\n")
	return b.Bytes()
}

func writeList(b *bytes.Buffer, keyword string, values []string) {
	if line := oneLine(strings.Join(values, " ")); line != "" {
		b.WriteString(keyword + " " + line + "\n")
	}
}

// Modified reports whether content differs from what Render produced, which means that the user has changed or created
// the file and it must be left alone. Newlines after the hash are ignored, since an interrupted WriteFile may leave
// them.
func Modified(content []byte) bool {
	i := bytes.LastIndex(content, []byte(hashMark))
	if i < 0 {
		return true
	}
	return string(bytes.TrimRight(content[i:], "\n")) != hashMark+hash(content[:i])
}

func hash(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:8])
}

// WriteFile writes a resolv.conf. An existing file is rewritten in place, because it may be bind-mounted into a
// container. A new one gets mode 0644. Errors have the kind Forbidden, Exhausted, Invalid (the path) or Internal.
func WriteFile(path string, content []byte) error {
	return atomicfile.Write(path, content, 0o644)
}
