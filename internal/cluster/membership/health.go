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
	// Learners lists the etcd members that do not vote yet.
	Learners []Learner
	// Wanted is the number of voting members that the cluster should have. It is zero unless this host is one of them,
	// and has read the other hosts' records.
	Wanted int
	// Standby is not nil if this host should keep a standby backup, because the cluster depends on one other host.
	Standby *Standby
	// Damage lists the files of the membership that are damaged, or were since the daemon started.
	Damage []Damage
	// Failure is not nil while this host's etcd member keeps exiting.
	Failure *MemberFailure
	// Moved is not nil while this host lacks its cluster address, and reaches no etcd member.
	Moved *Moved
	// FormerID is the ID under which the cluster admitted this host, if the host has another one now.
	FormerID string
	// Loopback is [Host.Loopback].
	Loopback bool
}

// Standby is the state of this host's standby backup.
type Standby struct {
	// Written is when the backup was last updated, or the zero time if there is no backup yet.
	Written time.Time
	// Err is why the last update has failed, or nil.
	Err error
}

// MemberFailure says why this host's etcd member does not run.
type MemberFailure struct {
	// Err is the cause of its last exit, and Exits the number of exits in a row.
	Err   error
	Exits int
	// Data is true if the cause lies in the member's data, and not in the machine.
	Data bool
	// Dismissed is true if the cluster has moved on without this etcd member; see [ErrDismissed].
	Dismissed bool
	// Voter is false for a learner.
	Voter bool
}

// LearnerTime is how long a learner may take to become ready, before another host is tried.
const LearnerTime = time.Minute

// Learner is an etcd member that does not vote yet.
type Learner struct {
	Address netip.Addr
	// Since is when this host first saw it.
	Since time.Time
	// Err is why the learner is not ready for promotion. It is nil if the learner is ready, or if this host cannot ask it.
	Err error
}

// Forks lists the etcd data that differs from the data of this host's cluster.
type Forks struct {
	Copies []Copy
	Rivals []Rival
	// Obeyed is the address of an etcd member that this host uses and that has quorum, or the zero Addr.
	Obeyed netip.Addr
	// HasData is true if this host is a voting member with data.
	HasData bool
}

// Copy describes etcd data that this host has set aside.
type Copy struct {
	Path    Data
	Written time.Time
	// Foreign is true if this host is not in the copy's cluster.
	Foreign bool
	// Err is why the copy could not be compared with the cluster's data.
	Err error
	// Lacking names the changes that the copy has and the cluster lacks.
	Lacking []string
}

// Rival is an etcd member on the other side of a split brain: it has quorum, but not in the cluster that this host uses.
type Rival struct {
	Address netip.Addr
	// Newer is true if the rival's membership descends from the one that this host knows. Older is true if the membership of this host's
	// cluster descends from the rival's. See [lineage.Known.SucceededBy].
	Newer, Older bool
	// Compared is true if the data of both sides could be read. OnlyHere then names the changes that the rival lacks, and
	// OnlyThere the changes that this host's cluster lacks.
	Compared            bool
	OnlyHere, OnlyThere []string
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
