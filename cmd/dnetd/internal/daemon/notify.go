package daemon

import (
	"net"
	"os"
	"time"

	systemd "github.com/coreos/go-systemd/v22/daemon"

	"github.com/docker/libnetwork/internal/cnm"
)

// notifier tells systemd how the daemon is, by the datagrams of sd_notify(3). Without
// systemd it does nothing.
type notifier struct {
	socket string
	// watchdog is how often systemd wants a sign of life; zero means never.
	watchdog time.Duration
}

// newNotifier reads the environment and clears it, so that no child speaks for the daemon.
func newNotifier() (notifier, error) {
	watchdog, err := systemd.SdWatchdogEnabled(true)
	if err != nil {
		return notifier{}, cnm.E("systemd", cnm.Invalid, err)
	}
	n := notifier{socket: os.Getenv("NOTIFY_SOCKET"), watchdog: watchdog}
	if err := os.Unsetenv("NOTIFY_SOCKET"); err != nil {
		return n, cnm.E("systemd", cnm.Internal, err)
	}
	return n, nil
}

// sendTime bounds the wait for systemd, which may have much to read.
const sendTime = 10 * time.Second

// send tells systemd; the state has one assignment a line, and a control message passes on
// descriptors. A name that begins with @ is one of the abstract name space, which net knows.
// SdNotify cannot do this: it passes no descriptors, has no deadline, and needs $NOTIFY_SOCKET to stay set.
func (n notifier) send(state string, control ...byte) error {
	if n.socket == "" {
		return nil
	}
	// A connected socket cannot send control messages in Go. The kernel names this one (unix(7), autobind).
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Net: "unixgram"})
	if err != nil {
		return cnm.E("notify systemd", cnm.Unavailable, err)
	}
	defer conn.Close()                                  //nolint:errcheck // a datagram is sent or not
	_ = conn.SetWriteDeadline(time.Now().Add(sendTime)) // it is open
	if _, _, err := conn.WriteMsgUnix([]byte(state), control, &net.UnixAddr{Name: n.socket, Net: "unixgram"}); err != nil {
		return cnm.E("notify systemd", cnm.Unavailable, err)
	}
	return nil
}

// reloading is the state that a reload begins with; READY=1 ends it.
func (n notifier) reloading() error {
	return n.send(systemd.SdNotifyReloading + "\n" + systemd.SdNotifyMonotonicUsec())
}
