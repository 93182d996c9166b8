package logs

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// logFrame returns a message of a container without a terminal, logged at a second of 1970.
func logFrame(stream byte, second int64, text string) []byte {
	message := time.Unix(second, 0).UTC().Format(logTimeLayout) + " " + text

	return append(binary.BigEndian.AppendUint32([]byte{stream, 0, 0, 0}, uint32(len(message))), message...)
}

// loggingDocker answers requests for logs. It has the times of each container's lines, in seconds.
type loggingDocker map[string][]int64

func (d loggingDocker) RoundTrip(r *http.Request) (*http.Response, error) {
	var log bytes.Buffer
	for _, second := range d[strings.Split(r.URL.Path, "/")[2]] {
		log.Write(logFrame(1, second, fmt.Sprintln("line", second)))
	}

	header := http.Header{"Content-Type": {"application/vnd.docker.multiplexed-stream"}}

	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: io.NopCloser(&log)}, nil
}

func TestLogsOfAllHostsAreInTimeOrder(t *testing.T) {
	var output strings.Builder
	view := &View{
		project:  &project.Project{Name: "app", Separator: "-"},
		services: []string{"web", "worker"},
		output:   &output,
	}

	addHost := func(name string, secondsByService map[string][]int64) {
		h := new(fleet.Fleet).NewVirtualHost(name, loggingDocker(secondsByService))

		var containers []survey.Container
		for service := range secondsByService {
			containers = append(containers, survey.Container{ID: service, Names: []string{"/app-" + service + "-1"}, Labels: map[string]string{
				project.LabelProject: "app", project.LabelNumber: "1", "com.docker.compose.service": service, project.LabelHash: "1",
			}})
		}
		view.addHost(h, containers, time.Time{})
	}
	addHost("host1", map[string][]int64{"web": {2, 5}, "worker": {3}, "other": {1}})
	addHost("host2", map[string][]int64{"web": {1, 4}, "worker": nil})

	if err := view.showPast(t.Context()); err != nil {
		t.Fatal(err)
	}

	const want = `host2 web-1     | line 1
host1 web-1     | line 2
host1 worker-1  | line 3
host2 web-1     | line 4
host1 web-1     | line 5
`
	if output.String() != want {
		t.Errorf("got:\n%swant:\n%s", &output, want)
	}
}

func TestLongLogLinesAreJoined(t *testing.T) {
	var got []string
	collect := func(line logLine) { got = append(got, fmt.Sprint(line.time.Unix(), ":", string(line.text))) }

	framed := bytes.Join([][]byte{
		logFrame(1, 1, "a long "), logFrame(2, 2, "an error\n"), logFrame(1, 3, "line\n"), logFrame(1, 4, "\n"), logFrame(1, 5, "no end"),
	}, nil)
	if err := decodeFramedLog(bytes.NewReader(framed), collect); err != nil {
		t.Error(err)
	}

	const stamp = "1970-01-01T00:00:06.000000000Z "
	if err := decodeTerminalLog(strings.NewReader(stamp+"on a "+stamp+"terminal\r\n"), collect); err != nil {
		t.Error(err)
	}

	if want := "2:an error|3:a long line|4:|5:no end|6:on a terminal"; strings.Join(got, "|") != want {
		t.Errorf("got %q, want %q", got, want)
	}

	for name, damaged := range map[string][]byte{"cut": framed[:20], "huge": {1, 0, 0, 0, 255, 0, 0, 0}} {
		if decodeFramedLog(bytes.NewReader(damaged), collect) == nil {
			t.Errorf("a %s frame is no error", name)
		}
	}
}

func TestLogTimes(t *testing.T) {
	now := time.Date(2027, 1, 2, 12, 0, 0, 0, time.FixedZone("", 3600))

	for text, want := range map[string]string{
		"1h30m":                       "2027-01-02T09:30:00Z",
		"1798891200.5":                "2027-01-02T12:00:00.5Z",
		"2027-01-02":                  "2027-01-01T23:00:00Z",
		"2027-01-02T05":               "2027-01-02T04:00:00Z",
		"2027-01-02T05:06Z":           "2027-01-02T05:06:00Z",
		"2027-01-02T05:06:07.8+02:00": "2027-01-02T03:06:07.8Z",
		"yesterday":                   "",
	} {
		parsed, err := parseLogTime(text, now)
		if got := parsed.UTC().Format(time.RFC3339Nano); (err != nil) != (want == "") || (err == nil && got != want) {
			t.Errorf("%s: got %s, %v; want %s", text, got, err, want)
		}
	}
}
