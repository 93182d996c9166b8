package httpserver

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/netip"
	"os"
	"runtime"
	"runtime/pprof"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
)

func (s *Server) info(*request) (any, error) {
	v, config := s.engine.View(), &s.engine.Config
	out := httpapi.Info{
		Version: s.Version, ControllerID: s.engine.ID(), Drivers: s.engine.Drivers(), IPAMDrivers: s.engine.IPAMs(),
		DefaultNetwork: s.DefaultNetwork, DefaultDriver: config.DefaultDriver,
		Firewall: s.engine.Statistics().Firewall, DataDir: config.DataDir, ExecRoot: config.ExecRoot, DockerAPI: s.DockerAPI,
		Started: s.Started, PID: os.Getpid(), Kernel: s.Kernel, Go: runtime.Version(),
		Networks: len(v.Networks()), Endpoints: len(v.Endpoints()), Sandboxes: len(v.Sandboxes()),
	}
	if s.Labels != nil {
		out.Labels = s.Labels()
	}
	return out, nil
}

func (s *Server) version(*request) (any, error) { return httpapi.Version{Version: s.Version}, nil }

func (s *Server) health(r *request) (any, error) {
	if s.Health == nil {
		return nil, missing("health")
	}
	return s.Health(r.Context()), nil
}

func missing(what string) error {
	return cnm.E(what, cnm.Unsupported, errors.New("not supported by this daemon"))
}

// doctor handles GET /doctor. It runs all checks, or the group that the query parameter "only" selects.
func (s *Server) doctor(r *request) (any, error) {
	only := r.query.Get("only")
	if r.query.Has("from") && only != "cluster-ports" {
		return nil, invalid("query: from applies only with only=cluster-ports")
	}

	if only == "cluster-ports" {
		return s.checkClusterPorts(r)
	}

	examine := s.Doctor
	switch only {
	case "": // all checks
	case "firewall":
		examine = s.CheckFirewall
	case "rollback":
		examine = s.CheckRollback
	default:
		return nil, invalid("query: only=%s: want firewall, cluster-ports or rollback", only)
	}
	if examine == nil { // the program that embeds this server has not provided these checks
		return nil, missing("doctor")
	}

	findings, err := examine(r.Context())
	if err != nil {
		return nil, err
	}
	return append([]httpapi.Finding{}, findings...), nil // never nil, so that the JSON is [] rather than null
}

// checkClusterPorts checks that this host's firewall admits cluster traffic from the addresses in the query parameter
// "from".
func (s *Server) checkClusterPorts(r *request) ([]httpapi.Finding, error) {
	var from []netip.Addr
	for text := range strings.SplitSeq(r.query.Get("from"), ",") {
		address, err := netip.ParseAddr(text)
		if err != nil || !address.IsGlobalUnicast() || address.Zone() != "" {
			return nil, invalid("query: from=%q: want the IP address of another host", text)
		}
		from = append(from, address.Unmap())
	}

	if s.CheckClusterPorts == nil {
		return nil, missing("doctor")
	}
	return s.CheckClusterPorts(r.Context(), from)
}

func (s *Server) why(r *request) (any, error) {
	if s.Explain == nil {
		return nil, missing("why")
	}
	from, to, protocol := r.query.Get("from"), r.query.Get("to"), r.query.Get("protocol")
	if from == "" || to == "" {
		return nil, invalid("query: want from=A and to=B")
	}
	port := uint64(0)
	if text := r.query.Get("port"); text != "" {
		var err error
		if port, err = strconv.ParseUint(text, 10, 16); err != nil {
			return nil, invalid("query \"port\": value %q: want a number from 0 to 65535", text)
		}
	}
	if protocol == "" {
		protocol = "tcp"
	}
	q := httpapi.Question{Host: r.query.Get("host"), From: from, To: to, Port: int(port), Protocol: protocol}
	if r.query.Get("connect") != "" {
		connect, err := r.flag("connect")
		if err != nil {
			return nil, err
		}
		q.Connect = &connect
	}
	if q.Host != "" {
		return s.explainOn(r.Context(), q)
	}
	return s.Explain(r.Context(), q, s.explainOn)
}

func (s *Server) repairOptions(r *request) (options engine.RepairOptions, err error) {
	options.Controller = r.query.Get("controller")
	if options.DryRun, err = r.flag("dry-run"); err != nil {
		return options, err
	}
	if key := r.query.Get("sandbox"); key != "" {
		sb, err := s.sandbox(key)
		if err != nil {
			return options, err
		}
		options.Sandbox = sb.ID
	}
	return options, nil
}

// repair runs a repair and returns its report.
func (s *Server) repair(r *request) (any, error) {
	options, err := s.repairOptions(r)
	if err != nil {
		return nil, err
	}
	return s.runRepair(r, options)
}

// streamRepair runs a repair and writes its report. A client that accepts application/x-ndjson first gets a progress
// line for each object.
func (s *Server) streamRepair(r *request) error {
	if !accepts(r.Request, "application/x-ndjson") {
		report, err := s.repair(r)
		if err == nil {
			s.answer(r.w, http.StatusOK, report)
		}
		return err
	}
	options, err := s.repairOptions(r)
	if err != nil {
		return err
	}
	r.w.Header().Set("Content-Type", "application/x-ndjson")
	last := httpapi.RepairProgress{}
	lines, written := make(chan httpapi.RepairProgress, 64), make(chan struct{})
	go func() {
		defer close(written)
		writeLines(r.w, lines)
	}()
	func() {
		defer func() { close(lines); <-written }()
		// Progress runs with the engine's locks held, so it must not wait for the client. A slow client misses lines.
		options.Progress = func(done, total int, subject string) {
			last = httpapi.RepairProgress{Done: done, Total: total, Subject: subject}
			select {
			case lines <- last:
			default:
			}
		}
		var report httpapi.RepairReport
		report, err = s.runRepair(r, options)
		last.Subject, last.Report = "", &report
	}()
	if err != nil {
		last.Report, last.Error = nil, &httpapi.Error{Message: err.Error(), Kind: cnm.KindOf(err)}
	}
	_ = json.NewEncoder(r.w).Encode(last) // the client may have gone
	return nil
}

// writeLines writes each value from lines as a line of JSON. After a write error it discards the rest.
func writeLines(w http.ResponseWriter, lines <-chan httpapi.RepairProgress) {
	control, encoder, gone := http.NewResponseController(w), json.NewEncoder(w), false
	for line := range lines {
		if !gone {
			gone = encoder.Encode(line) != nil || control.Flush() != nil
		}
	}
}

// runRepair runs a repair. It returns an error only if nothing could be attempted; individual failures are in the
// report. A repair continues even if the client disconnects.
func (s *Server) runRepair(r *request, options engine.RepairOptions) (httpapi.RepairReport, error) {
	ctx := r.Context()
	if !options.DryRun {
		ctx = context.WithoutCancel(ctx)
	}
	found, err := s.repairs(ctx, options)
	report := httpapi.RepairReport{DryRun: options.DryRun, Differences: []httpapi.Difference{}}
	for _, difference := range found {
		report.Differences = append(report.Differences, httpapi.Difference(difference))
	}
	if err != nil && len(found) == 0 {
		return report, err
	}
	if err != nil {
		report.Errors = append(report.Errors, err.Error())
	}
	return report, nil
}

func (s *Server) metrics(r *request) error {
	if s.Metrics == nil {
		return missing("metrics")
	}
	s.Metrics.ServeHTTP(r.w, r.Request)
	return nil
}

func (s *Server) state(*request) (any, error) {
	if s.State == nil {
		return nil, missing("state")
	}
	return s.State(), nil
}

func (s *Server) goroutines(r *request) error {
	r.w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	// Debug level 2 prints stacks as a panic does, with each goroutine's wait time.
	_ = pprof.Lookup("goroutine").WriteTo(r.w, 2) // the client may have gone
	return nil
}

// bundle streams a support bundle, which may be large. An error midway aborts the response, and the client sees a
// truncated gzip stream.
func (s *Server) bundle(r *request) error {
	if s.Dump == nil {
		return missing("bundle")
	}
	r.w.Header().Set("Content-Type", "application/gzip")
	if err := s.Dump(r.Context(), r.w); err != nil {
		s.Log.Error("write a support bundle", "error", err)
		panic(http.ErrAbortHandler)
	}
	return nil
}

func (s *Server) openAPI(*request) (any, error) { return Document(s.Version), nil }
