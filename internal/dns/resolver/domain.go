package resolver

import "bytes"

// domain is a second name for the domain of a network's records. All fields are in wire format, and the keys in lower case.
type domain struct{ ownKey, shownKey, shown []byte }

// WithDomain returns a variant of n in which each NAME.own also resolves as NAME.shown, and PTR queries return that form.
// It shares n's records, and follows their changes.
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

// show returns a PTR name in the shown domain, if it fits. A nil domain changes nothing.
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
