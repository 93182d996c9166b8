package resolver

import "bytes"

// domain is an alternative domain name under which a network's records also resolve. All fields are in DNS wire format, and
// the two keys are in lower case.
type domain struct{ ownKey, shownKey, shown []byte }

// WithDomain returns a view of n in which each name NAME.own also resolves as NAME.shown. PTR queries return the second
// form. The view shares n's records, so it reflects later changes to them.
func WithDomain(n *Names, own, shown string) *Names {
	if n == nil || own == shown || shown == "" {
		return n
	}
	from, validFrom := appendName(nil, own)
	to, validTo := appendName(nil, shown)
	if !validFrom || !validTo {
		return n
	}
	variant := *n
	variant.domain = &domain{ownKey: lower(from), shownKey: lower(bytes.Clone(to)), shown: to}
	return &variant
}

// labelsBefore returns the length of the labels that precede a domain in a name, or 0 if the name is not below that domain.
func labelsBefore(name, domain []byte) int {
	for at := 0; at < len(name); at += 1 + int(name[at]) {
		if bytes.Equal(name[at:], domain) {
			return at
		}
	}
	return 0
}

// node returns the records of a name, or nil.
func (n *Names) node(key []byte) *node {
	found := n.table.node(key)
	if found != nil || n.domain == nil {
		return found
	}
	at := labelsBefore(key, n.domain.shownKey)
	if at == 0 {
		return nil
	}
	var buffer [maxName]byte
	return n.table.node(append(append(buffer[:0], key[:at]...), n.domain.ownKey...))
}

// show rewrites the name in a PTR answer to use the shown domain, unless the result would be too long. If d is nil, it
// returns name unchanged.
func (d *domain) show(name []byte) []byte {
	if d == nil {
		return name
	}
	at := labelsBefore(lower(bytes.Clone(name)), d.ownKey)
	if at == 0 || at+len(d.shown) > maxName {
		return name
	}
	return append(name[:at:at], d.shown...)
}
