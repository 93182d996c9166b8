package membership

import (
	"net/netip"
	"time"
)

// Health is the state of the etcd members and of this host's certificates, as seen from this host.
type Health struct {
	// Held is non-nil while this host is kept out of the cluster. It gives the reason, for example that this host may be
	// a clone of another host.
	Held error
	// This host's certificate is valid from Starts to Expires. The CA certificate is valid from CAStarts to CAExpires.
	// The times of a certificate that cannot be read are zero.
	Starts, Expires, CAStarts, CAExpires time.Time
	// Members lists the voting etcd members. The list is empty while this host is kept out of the cluster (see Held).
	Members []MemberHealth
	// Damage lists the files of the membership that are damaged, or were since the daemon started.
	Damage []Damage
	// Failure is not nil while this host's etcd member keeps exiting.
	Failure *MemberFailure
	// Moved is not nil while this host lacks its cluster address, and reaches no etcd member.
	Moved *Moved
	// FormerID is the ID under which the cluster admitted this host, if the host has another one now.
	FormerID string
}

// MemberFailure says why this host's etcd member does not run.
type MemberFailure struct {
	// Err is the cause of its last exit, and Exits the number of exits in a row.
	Err   error
	Exits int
	// Data is true if the cause lies in the member's data, and not in the machine.
	Data bool
	// Voter is false for a learner.
	Voter bool
}

// Moved describes a host that has lost its cluster address.
type Moved struct {
	From netip.Addr
	// Member is true if the host has the data of a voting etcd member, and OnlyMember if there is no other.
	Member, OnlyMember bool
}

// MemberHealth is the state of an etcd member.
type MemberHealth struct {
	Address netip.Addr
	// Err is the reason why the member serves no requests, or nil if it is healthy.
	Err error
	// CertificateExpired is true if Err is caused by the validity dates of the client's or the member's certificate.
	CertificateExpired bool
	// Size and Quota are the size and size limit of the member's database in bytes, or zero if unknown.
	Size, Quota int64
	// Alarms are the active etcd alarms of the whole cluster, not only of this member.
	Alarms []string
}

// Alarms returns the names of all alarms that etcd can raise.
func Alarms() []string { return []string{"NOSPACE", "CORRUPT"} }

// Tolerance returns how many more etcd members can fail before quorum is lost. It is negative without quorum.
func (h *Health) Tolerance() int {
	up := 0
	for _, m := range h.Members {
		if m.Err == nil {
			up++
		}
	}
	return up - (len(h.Members)/2 + 1)
}
