package doctor

import (
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

const (
	// renewalOverdue is the remaining certificate lifetime below which doctor warns. By then, automatic renewal has
	// been failing for a month.
	renewalOverdue = 90 * 24 * time.Hour
	// earliestYear is a lower bound for a plausible system clock. No release with cluster support existed before this
	// year.
	earliestYear = 2025
	// fullPercent is the percentage of its quota above which the etcd database is reported as nearly full. A database
	// stays below that as long as compaction frees space.
	fullPercent = 80
)

// checkStore reports the availability, database size and alarms of the built-in etcd.
func (x *examination) checkStore() (out []complaint) {
	h := x.etcd
	if h == nil {
		return nil
	}
	if len(h.Members) == 0 {
		return []complaint{unchecked("this host cannot ask the etcd members")}
	}
	var largest membership.MemberHealth
	up := 0
	for _, m := range h.Members {
		if m.Err != nil {
			out = append(out, x.unavailable(m))
		} else {
			up++
		}
		if m.Size > largest.Size {
			largest = m
		}
	}
	switch tolerance := h.Tolerance(); {
	case tolerance < 0 && !x.quorumLost():
		out = append(out, warn(fixMember, "%d of %d etcd members are available to this host, although the cluster has quorum", up, len(h.Members)))
	case tolerance < 0:
		out = append(out, inform("", "%d of %d etcd members are available to this host: no quorum here", up, len(h.Members)))
	case len(h.Members) == 1:
		out = append(out, inform("for high availability, use three administrator hosts that are not behind NAT", "the only etcd member is at %s; the fault tolerance is 0", h.Members[0].Address))
	default:
		out = append(out, inform("", "%d of %d etcd members are available; the fault tolerance is %d", up, len(h.Members), tolerance))
	}
	if !x.quorumLost() { // otherwise it follows the finding about the quorum
		out = append(out, x.checkStandby()...)
	}
	for _, learner := range h.Learners {
		out = append(out, waitingLearner(learner, h.Learners))
	}
	if largest.Quota > 0 {
		say, fix := inform, ""
		if largest.Size*100 > largest.Quota*fullPercent {
			say, fix = warn, "delete endpoints and networks that are not needed"
		}
		out = append(out, say(fix, "the etcd database takes %d of %d MiB", (largest.Size+1<<20-1)>>20, largest.Quota>>20))
	}
	if diag.HasAlarm(h, "NOSPACE") {
		out = append(out, wrong("the members clear it after compaction; if it persists, check their logs and free disk space",
			"etcd has the alarm NOSPACE and accepts no writes"))
	}
	if diag.HasAlarm(h, "CORRUPT") {
		out = append(out, wrong("restore the cluster from a backup", "etcd has the alarm CORRUPT and serves no requests"))
	}
	return out
}

// Advice about etcd members.
const (
	fixMember = "start that host and its daemon; if they run, run there: dnet doctor"
	fixClocks = "check the clocks of this host and of that one: a certificate is out of date"
)

// waitingLearner returns the finding about an etcd member that does not vote yet. Learners are promoted together, so a
// healthy learner may be waiting for a faulty one.
func waitingLearner(l membership.Learner, all []membership.Learner) complaint {
	const fix = "check that TCP ports 2386 to 2388 of that host are reachable, and run there: dnet doctor; or join another administrator host, which takes its place"
	switch {
	case l.Err != nil:
		return warn(fix, "the etcd learner at %s does not become a voting member: %s", l.Address, diag.Plain(l.Err.Error()))
	case time.Since(l.Since) > membership.LearnerTime && !slices.ContainsFunc(all, func(o membership.Learner) bool { return o.Err != nil }):
		return warn(fix, "the etcd learner at %s has not become a voting member in %s", l.Address, time.Since(l.Since).Round(time.Minute))
	}
	return inform("", "the etcd learner at %s does not vote yet", l.Address)
}

// unavailable returns the finding about an etcd member that serves no requests.
func (x *examination) unavailable(m membership.MemberHealth) complaint {
	found := warn(fixMember, "the cluster's etcd member at %s is unavailable: %s", m.Address, diag.Plain(m.Err.Error()))
	switch {
	case misdated(x.etcd, time.Now()) != nil || m.CertificateExpired:
		found.fix = fixClocks
	case m.Address == x.underlay.address:
		found.fix = "it runs on this host: fix the problems above, or read the daemon's log"
	}
	if !m.CertificateExpired && !strings.Contains(m.Err.Error(), "x509") { // a rejected certificate is a cause of its own
		found = x.symptom(found)
	}
	return x.withKnownCause(found, func(p agent.Peer) bool { return p.Address == m.Address })
}

const setClock = "set the clock, as with NTP"

// misdated returns an error finding if this host's clock is clearly wrong, or if the clock's time is outside the
// validity period of a cluster certificate. Otherwise it returns nil.
func misdated(h *membership.Health, now time.Time) *complaint {
	day := func(t time.Time) string { return t.UTC().Format(time.DateOnly) }
	clock := "this host's clock shows " + day(now)
	switch {
	case now.Year() < earliestYear:
		return new(wrong(setClock, "%s, so the cluster certificates that it issues or checks get wrong dates", clock))
	case !h.CAExpires.IsZero() && (now.Before(h.CAStarts) || now.After(h.CAExpires)):
		return new(wrong(setClock+"; if all hosts' clocks are right, the cluster was created under a wrong clock, and must be created again",
			"the cluster CA is valid from %s to %s, and %s", day(h.CAStarts), day(h.CAExpires), clock))
	case now.Before(h.Starts):
		return new(wrong(setClock+"; "+renewalPath, "the cluster certificate is not valid before %s, and %s", day(h.Starts), clock))
	case !h.Expires.IsZero() && now.After(h.Expires):
		return new(wrong(setClock+"; "+renewalPath, "the cluster certificate expired on %s, and %s", day(h.Expires), clock))
	}
	return nil
}

// renewalPath is the second half of the advice for a certificate that has expired or is not yet valid. The first half
// tells the user to set the clock.
const renewalPath = "if it is right, the certificate renews itself once an etcd member of this release, with a right clock, is reachable at TCP port 2386"

// checkIdentity returns findings about this host's cluster identity: that the host may be a clone of another, that its
// clock is wrong, or when its certificate expires.
func (x *examination) checkIdentity() (out []complaint) {
	h := x.etcd
	if h == nil {
		return nil
	}
	if h.Held != nil {
		out = append(out, wrong("", "%v", h.Held))
	}
	if finding := misdated(h, time.Now()); finding != nil {
		return append(out, *finding)
	}
	// A host with the CA key renews its own certificate by its wrong clock, so only the other members' certificates show the fault.
	others := slices.DeleteFunc(slices.Clone(h.Members), func(m membership.MemberHealth) bool { return m.Address == x.underlay.address })
	if len(others) >= diag.Several && !slices.ContainsFunc(others, func(m membership.MemberHealth) bool { return !m.CertificateExpired }) {
		return append(out, wrong(setClock, "this host's clock shows %s, and certificates are out of date between it and all other etcd members",
			time.Now().UTC().Format(time.DateOnly)))
	}
	switch left, day := time.Until(h.Expires), h.Expires.Format(time.DateOnly); {
	case h.Expires.IsZero() && x.diskErr != nil: // the file may be whole
		return append(out, wrong("repair the disk first", "the cluster certificate cannot be read"))
	case h.Expires.IsZero() && len(h.Damage) > 0: // checkStoredData advises a join, which keeps the containers connected
		return append(out, unchecked("a file is damaged"))
	case h.Expires.IsZero():
		return append(out, wrong(shellcmd.Steps("On this host, run:", "  dnet cluster leave --force", joinSteps("an etcd member", thisHost)), "the cluster certificate cannot be read"))
	case left > ca.HostLife+ca.ClockSkew:
		return append(out, inform("check this host's clock", "the cluster certificate is valid until %s, for more than a year: this host's clock is behind, or its issuer's was ahead", day))
	case left < renewalOverdue:
		return append(out, warn("check that TCP port 2386 of the etcd members is reachable", "the cluster certificate expires on %s, and its renewal is overdue", day))
	default:
		return append(out, inform("", "the cluster certificate is valid until %s, and renews automatically", day))
	}
}
