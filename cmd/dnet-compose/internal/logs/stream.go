package logs

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
)

// maxLogLine is the length, in bytes, after which a line of a log is broken.
const maxLogLine = 16 << 20

// logLine is one line of a container's output.
type logLine struct {
	time time.Time
	// text has no line break.
	text []byte
}

// logRange selects lines of a log. A zero time is no bound.
type logRange struct {
	since, until time.Time
	// tail is the number of the last lines, or "" for all.
	tail string
	// follow waits for new lines, until the container's process ends.
	follow bool
}

func (r logRange) encode() string {
	query := url.Values{"stdout": {"1"}, "stderr": {"1"}, "timestamps": {"1"}, "follow": {strconv.FormatBool(r.follow)}}
	for name, bound := range map[string]time.Time{"since": r.since, "until": r.until} {
		if !bound.IsZero() {
			query.Set(name, fmt.Sprintf("%d.%09d", bound.Unix(), bound.Nanosecond()))
		}
	}
	if r.tail != "" {
		query.Set("tail", r.tail)
	}

	return query.Encode()
}

// readLog calls emit for each line of a container's standard output and error.
func readLog(ctx context.Context, h *fleet.Host, id string, lines logRange, emit func(logLine)) error {
	reply, err := h.Request(ctx, http.MethodGet, fleet.ContainerPath(id)+"/logs?"+lines.encode(), nil)
	if err != nil {
		return err
	}
	defer reply.Body.Close() //nolint:errcheck // read only

	if reply.Header.Get("Content-Type") == "application/vnd.docker.multiplexed-stream" {
		return decodeFramedLog(reply.Body, emit)
	}

	return decodeTerminalLog(reply.Body, emit)
}

// cutTimestamp removes the timestamp that Docker puts before a message.
func cutTimestamp(message []byte) logLine {
	stamp, text, _ := bytes.Cut(message, []byte(" "))
	logged, err := time.Parse(time.RFC3339Nano, string(stamp))
	if err != nil { // as for Docker's own report of a damaged log
		return logLine{text: message}
	}

	return logLine{time: logged, text: text}
}

// decodeFramedLog reads the log of a container without a terminal. Each frame is a message with a timestamp, and a long
// line has several messages.
func decodeFramedLog(from io.Reader, emit func(logLine)) error {
	from = bufio.NewReader(from)
	unfinished := map[byte]logLine{} // by stream
	defer func() {
		for _, line := range unfinished {
			emit(line)
		}
	}()

	for {
		var frame struct {
			Stream byte
			_      [3]byte
			Size   uint32
		}
		err := binary.Read(from, binary.BigEndian, &frame)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if frame.Size > maxLogLine {
			return fmt.Errorf("a message has %d bytes", frame.Size)
		}

		message := make([]byte, frame.Size)
		if _, err := io.ReadFull(from, message); err != nil {
			return err
		}

		line := cutTimestamp(message)
		text, isComplete := bytes.CutSuffix(line.text, []byte("\n"))
		line.text = append(unfinished[frame.Stream].text, text...)
		unfinished[frame.Stream] = line

		if isComplete || len(line.text) > maxLogLine {
			delete(unfinished, frame.Stream)
			emit(line)
		}
	}
}

// decodeTerminalLog reads the log of a container with a terminal, which has no frames.
func decodeTerminalLog(from io.Reader, emit func(logLine)) error {
	lines := bufio.NewScanner(from)
	lines.Buffer(nil, maxLogLine)

	for lines.Scan() {
		line := cutTimestamp(lines.Bytes())
		stamp := lines.Bytes()[:len(lines.Bytes())-len(line.text)]
		line.text = bytes.ReplaceAll(line.text, stamp, nil) // a long line repeats it; the result is a copy
		emit(line)
	}

	return lines.Err()
}

// parseLogTime parses a value of --since or --until as Docker's client does: a duration before now, a date with an
// optional time and zone, or seconds since 1970. An empty text gives the zero time.
func parseLogTime(text string, now time.Time) (time.Time, error) {
	if text == "" || text == "0" {
		return time.Time{}, nil
	}
	if age, err := time.ParseDuration(text); err == nil {
		return now.Add(-age), nil
	}
	if sinceEpoch, err := time.ParseDuration(text + "s"); err == nil {
		return time.Unix(0, 0).Add(sinceEpoch), nil
	}

	for _, clock := range []string{"T15:04:05", "T15:04", "T15", ""} {
		for _, zone := range []string{"Z07:00", ""} {
			if parsed, err := time.ParseInLocation(time.DateOnly+clock+zone, text, now.Location()); err == nil {
				return parsed, nil
			}
		}
	}

	return time.Time{}, errors.New("want a duration such as 42m, or a time such as 2027-01-02T13:23:37Z")
}
