package membership

import (
	"net/netip"
	"time"
)

// Health is the state of the cluster's store and of this host's identity, as this host finds them.
type Health struct {
	// Held is why this host takes no part in the cluster: it may be a clone. Nil if it does take part.
	Held error
	// Starts and Expires bound the validity of this host's certificate, and CAStarts and CAExpires that of the CA's. They are zero if
	// the certificate cannot be read.
	Starts, Expires, CAStarts, CAExpires time.Time
	// Members are the voting ones; none while the host is held.
	Members []MemberHealth
}

// MemberHealth is the state of an etcd member.
type MemberHealth struct {
	Address netip.Addr
	// Err is why it serves no requests; nil if it does.
	Err error
	// CertificateExpired says that Err is about a certificate's dates, that of either side.
	CertificateExpired bool
	// Size and Quota are those of its database, in bytes; zero if they are not known.
	Size, Quota int64
	// Alarms are those of the whole cluster.
	Alarms []string
}

// Alarms are the ones that etcd raises.
func Alarms() []string { return []string{"NOSPACE", "CORRUPT"} }

// Tolerance returns how many more members may fail; it is negative without quorum.
func (h *Health) Tolerance() int {
	up := 0
	for _, m := range h.Members {
		if m.Err == nil {
			up++
		}
	}
	return up - (len(h.Members)/2 + 1)
}
