// Package resolver is the containers' DNS server. It resolves container names, and forwards other queries to upstream
// servers.
//
// [Names] holds one network's names, and a [View] those that one container can resolve. Both are immutable: a caller
// builds new ones and swaps a pointer. A [Server] answers one container's queries from its view, authoritatively, and
// passes the rest to the host's single [Forwarder]. Sockets and dialers are passed in, so this package knows nothing
// about network namespaces.
//
// # Local answers
//
// A query for a name in the view is never forwarded, whatever its type. If the name has no record of that type, the
// answer is empty. Two other kinds of name are also answered locally: underscore names below a known name, such as
// _http._tcp.web (RFC 8552), and reverse names in the view's networks. A reverse name gets NXDOMAIN if the address has
// no name. Local answers have the AA bit and a short TTL. They have no SOA record, which keeps clients from caching
// negative answers (RFC 2308, section 5). ANY gets one HINFO record (RFC 8482, section 4.2).
//
// Zone transfers and classes other than IN get REFUSED, and opcodes other than QUERY get NOTIMP. A malformed query gets
// FORMERR. A message without a full header, or one that is itself a response, is dropped.
//
// # Forwarding
//
// All other queries go to the upstreams. Messages stay in wire format: only an answer's ID, the case of its question,
// its TTLs and its hop-by-hop OPT record (RFC 6891) are changed. Identical queries are sent once and their answers
// cached, for all containers with the same upstreams.
//
// If an upstream does not answer, the next one is queried. The silent one is retried meanwhile, from another network
// namespace if possible. Any answer that arrives before the query's deadline is considered.
//
// Queries with additional records or end-to-end EDNS options, such as a TSIG signature or a client subnet, are
// forwarded unchanged (RFC 5625), and are neither shared nor cached.
package resolver
