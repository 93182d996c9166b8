package daemon

import (
	"net"
	"os"
	"time"

	systemd "github.com/coreos/go-systemd/v22/daemon"

	"github.com/docker/libnetwork/internal/cnm"
)

// notifier sends the daemon's state to systemd, as sd_notify(3) does. Without systemd it does nothing.
type notifier struct {
	socket string
	// watchdog is systemd's watchdog timeout; zero means none.
	watchdog time.Duration
}

// newNotifier reads systemd's environment variables and clears them, so that children cannot notify in the daemon's name.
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

// sendTime is the timeout for a notification, since systemd may be busy.
const sendTime = 10 * time.Second

// send sends a notification to systemd. The state argument holds one KEY=VALUE assignment per line. The optional
// control argument is a socket control message that passes file descriptors. A socket name with a leading @ needs no
// special handling, because package net treats it as abstract.
//
// go-systemd's SdNotify is not used because it passes no descriptors, has no deadline, and needs $NOTIFY_SOCKET to stay
// set.
func (n notifier) send(state string, control ...byte) error {
	if n.socket == "" {
		return nil
	}
	// Use an unconnected socket, because in Go a connected one cannot send control messages. The kernel assigns its
	// address (unix(7), autobind).
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Net: "unixgram"})
	if err != nil {
		return cnm.E("notify systemd", cnm.Unavailable, err)
	}
	defer conn.Close()                                  //nolint:errcheck // nothing is buffered
	_ = conn.SetWriteDeadline(time.Now().Add(sendTime)) // cannot fail: the socket is open
	if _, _, err := conn.WriteMsgUnix([]byte(state), control, &net.UnixAddr{Name: n.socket, Net: "unixgram"}); err != nil {
		return cnm.E("notify systemd", cnm.Unavailable, err)
	}
	return nil
}

// reloading tells systemd that a reload has begun; READY=1 ends it.
func (n notifier) reloading() error {
	return n.send(systemd.SdNotifyReloading + "\n" + systemd.SdNotifyMonotonicUsec())
}
