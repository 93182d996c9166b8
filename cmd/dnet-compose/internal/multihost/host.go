package multihost

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/util/release"
)

const (
	// answerTime bounds the wait for a host's part of a merged answer.
	answerTime = 30 * time.Second
	// maxAnswer bounds an answer that is read into memory, in bytes.
	maxAnswer = 64 << 20
)

var errTimedOut = fmt.Errorf("its Docker has not answered within %v", answerTime)

type host struct {
	Host
	// alias follows the "@" in the name of a container. It has no colon, which docker cp would misread.
	alias string
}

var notInAlias = regexp.MustCompile(`[^\w.-]`)

// newHosts gives each host a unique alias: its name without the user and the port.
func newHosts(given []Host) []*host {
	var hosts []*host
	taken := map[string]bool{}
	for _, h := range given {
		base := h.Name[strings.LastIndex(h.Name, "@")+1:]
		if withoutPort, _, err := net.SplitHostPort(base); err == nil {
			base = withoutPort
		}
		base = notInAlias.ReplaceAllString(base, "-")

		alias := base
		for n := 2; taken[alias]; n++ {
			alias = fmt.Sprint(base, "-", n)
		}
		taken[alias] = true
		hosts = append(hosts, &host{Host: h, alias: alias})
	}
	return hosts
}

// send sends a request, and names the host in an error.
func (h *host) send(r *http.Request) (*http.Response, error) {
	reply, err := h.Transport.RoundTrip(r)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", h.Name, err)
	}
	return reply, nil
}

// open sends a GET request, and returns an *apiError if Docker refuses it.
func (h *host) open(ctx context.Context, uri string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://docker"+uri, nil)
	if err != nil {
		return nil, err
	}
	reply, err := h.Transport.RoundTrip(request)
	if err != nil || reply.StatusCode == http.StatusOK {
		return reply, err
	}

	report := struct{ Message string }{Message: http.StatusText(reply.StatusCode)}
	_ = decodeReply(reply, &report) // without a message, the status must do
	return nil, errorf(reply.StatusCode, "%s", report.Message)
}

// get decodes the answer to a GET request.
func get[T any](ctx context.Context, h *host, uri string) (T, error) {
	var answer T
	reply, err := h.open(ctx, uri) //nolint:bodyclose // decodeReply closes it
	if err != nil {
		return answer, err
	}
	err = decodeReply(reply, &answer)
	return answer, err
}

// decodeReply decodes and closes the body of a reply.
func decodeReply[T any](reply *http.Response, into *T) error {
	defer reply.Body.Close() //nolint:errcheck // read only

	text, err := io.ReadAll(io.LimitReader(reply.Body, maxAnswer))
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

func jsonReply[T any](r *http.Request, status int, body T) (*http.Response, error) {
	text, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	return newReply(r, status, io.NopCloser(bytes.NewReader(text))), nil
}

func newReply(r *http.Request, status int, body io.ReadCloser) *http.Response {
	return &http.Response{
		StatusCode: status, ProtoMajor: 1, ProtoMinor: 1, Request: r,
		Header: http.Header{"Content-Type": {"application/json"}}, Body: body, ContentLength: -1,
	}
}

// responsiveHosts returns the hosts that have not timed out, so that a host that hangs delays only one request.
func (d *Docker) responsiveHosts() []*host {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(d.hosts), func(h *host) bool { return errors.Is(d.failures[h], errTimedOut) })
}

func (d *Docker) recordFailure(h *host, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failures[h] = fmt.Errorf("%s: %w", h.Name, err)
}

// askAll calls ask for all hosts at once, and returns the answers in the order of the hosts. It leaves out the hosts
// that fail, and records their errors. If all fail, as they do for a bad request, it returns the first error instead.
func askAll[T any](ctx context.Context, d *Docker, ask func(context.Context, *host) (T, error)) ([]T, error) {
	hosts := d.responsiveHosts()
	if len(hosts) == 0 {
		return nil, errors.New("no host answers")
	}

	timeoutCtx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	results := make([]T, len(hosts))
	errs := make([]error, len(hosts))
	var group sync.WaitGroup
	for i, h := range hosts {
		group.Go(func() {
			results[i], errs[i] = ask(timeoutCtx, h)
			if errs[i] != nil && timeoutCtx.Err() != nil {
				errs[i] = errTimedOut
			}
		})
	}
	group.Wait()

	if err := ctx.Err(); err != nil { // the caller has given up, which is no host's failure
		return nil, err
	}
	allFailed := !slices.Contains(errs, nil)
	if allFailed {
		return nil, fmt.Errorf("%s: %w", hosts[0].Name, errs[0])
	}

	var answers []T
	for i, h := range hosts {
		if errs[i] != nil {
			d.recordFailure(h, errs[i])
			continue
		}
		answers = append(answers, results[i])
	}
	return answers, nil
}

// askInTurn sends a GET request to one host after another, and returns the first successful answer or the last error.
func (d *Docker) askInTurn(r *http.Request, hosts []*host) (*http.Response, error) {
	err := errors.New("no host answers")
	for _, h := range hosts {
		ctx, cancel := context.WithTimeout(r.Context(), answerTime)
		var answer json.RawMessage
		answer, err = get[json.RawMessage](ctx, h, r.URL.RequestURI())
		timedOut := errors.Is(ctx.Err(), context.DeadlineExceeded)
		cancel()

		if err == nil {
			return jsonReply(r, http.StatusOK, answer)
		}
		if timedOut {
			d.recordFailure(h, errTimedOut) // so that later requests skip the host
		}
	}
	return nil, err
}

// sendToOldestHost sends a request to the host with the oldest API version, so that the client negotiates a version
// that all hosts support.
func (d *Docker) sendToOldestHost(r *http.Request) (*http.Response, error) {
	type apiVersion struct {
		host   *host
		number string
	}
	versions, err := askAll(r.Context(), d, func(ctx context.Context, h *host) (apiVersion, error) {
		version := apiVersion{host: h}
		reply, err := h.open(ctx, "/_ping")
		if err != nil {
			return version, err
		}
		defer reply.Body.Close() //nolint:errcheck // read only

		_, _ = io.CopyN(io.Discard, reply.Body, 1024) // so that the connection can be used again
		if version.number = release.Number(reply.Header.Get("Api-Version")); version.number == "" {
			return version, errors.New("read the version of Docker's API: the reply has none")
		}
		return version, nil
	})
	if err != nil {
		return nil, err
	}

	oldest := slices.MinFunc(versions, func(a, b apiVersion) int { return release.Compare(a.number, b.number) })
	return oldest.host.send(r)
}
