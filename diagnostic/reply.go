package diagnostic

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
)

// JSONOutput is the format that a client asked for. Nil and the zero value mean text.
type JSONOutput struct{ json, pretty bool }

// ParseHTTPFormOptions reads the output options from a request's form parameters. With the parameter "unsafe", values
// are output raw instead of in base64. With "json" or "json=pretty", the output is JSON instead of text.
func ParseHTTPFormOptions(r *http.Request) (unsafe bool, format *JSONOutput) {
	pretty := r.FormValue("json") == "pretty" // FormValue also fills r.Form, which is read below
	return r.Form.Has("unsafe"), &JSONOutput{json: r.Form.Has("json"), pretty: pretty}
}

// DebugHTTPForm logs the parsed parameters of a request at debug level.
func DebugHTTPForm(r *http.Request) {
	slog.Debug("diagnostic request", "path", r.URL.Path, "form", r.Form)
}

// HTTPReply writes a result, and returns the number of bytes written.
func HTTPReply(w http.ResponseWriter, r *HTTPResult, format *JSONOutput) (int, error) {
	if format == nil || !format.json {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		return io.WriteString(w, r.String())
	}
	var out strings.Builder
	encoder := json.NewEncoder(&out)
	if format.pretty {
		encoder.SetIndent("", "  ")
	}
	if err := encoder.Encode(r); err != nil {
		return HTTPReply(w, FailCommand(err), format)
	}
	w.Header().Set("Content-Type", "application/json")
	return io.WriteString(w, out.String())
}

// StringInterface is the payload of a result. Its String method provides the text form, and encoding/json the JSON
// form.
type StringInterface interface{ String() string }

// HTTPResult is the response to a command.
type HTTPResult struct {
	Message string          `json:"message"`
	Details StringInterface `json:"details"`
}

func (r *HTTPResult) String() string {
	if r.Details == nil {
		return r.Message
	}
	return r.Message + "\n" + r.Details.String()
}

// CommandSucceed returns the result "OK". The details may be nil.
func CommandSucceed(details StringInterface) *HTTPResult { return &HTTPResult{"OK", details} }

// FailCommand returns the response for a command that failed. Its message is "FAIL", and its details hold err's text.
func FailCommand(err error) *HTTPResult { return &HTTPResult{"FAIL", &ErrorCmd{err.Error()}} }

// WrongCommand returns the result for a malformed request.
func WrongCommand(message, usage string) *HTTPResult { return &HTTPResult{message, &UsageCmd{usage}} }

// These types are the payloads that an HTTPResult can carry.
type (
	// StringCmd is a response payload that holds plain text.
	StringCmd struct {
		Info string
	}
	// UsageCmd says how to call a command.
	UsageCmd struct {
		Usage string `json:"usage"`
	}
	// ErrorCmd says why a command failed.
	ErrorCmd struct {
		Error string `json:"error"`
	}
	// TableObj is a response payload that holds the rows of a table and their count.
	TableObj struct {
		Length   int               `json:"size"`
		Elements []StringInterface `json:"entries"`
	}
	// PeerEntryObj is the row for a node.
	PeerEntryObj struct {
		Index int    `json:"-"`
		Name  string `json:"name"`
		IP    string `json:"ip"`
	}
	// TableEntryObj is the row for a database entry.
	TableEntryObj struct {
		Index int    `json:"-"`
		Key   string `json:"key"`
		Value string `json:"value"`
		Owner string `json:"owner"`
	}
	// TablePeersResult is the type into which a client decodes a response that lists nodes.
	TablePeersResult struct {
		TableObj
		Elements []PeerEntryObj `json:"entries"`
	}
	// TableEndpointsResult is the type into which a client decodes a response that lists database entries.
	TableEndpointsResult struct {
		TableObj
		Elements []TableEntryObj `json:"entries"`
	}
	// NetworkStatsResult counts a network's entries and its unsent events.
	NetworkStatsResult struct {
		Entries  int `json:"entries"`
		QueueLen int
	}
)

func (c *StringCmd) String() string { return c.Info }

func (c *UsageCmd) String() string { return "Usage: " + c.Usage }

func (c *ErrorCmd) String() string { return "Error: " + c.Error }

func (t *TableObj) String() string {
	var rows strings.Builder
	for _, row := range t.Elements {
		rows.WriteString(row.String())
	}
	return fmt.Sprintf("total entries: %d\n%s", t.Length, &rows)
}

func (p *PeerEntryObj) String() string { return fmt.Sprintf("%d) %s -> %s\n", p.Index, p.Name, p.IP) }

func (e *TableEntryObj) String() string {
	return fmt.Sprintf("%d) k:`%s` -> v:`%s` owner:`%s`\n", e.Index, e.Key, e.Value, e.Owner)
}

func (s *NetworkStatsResult) String() string {
	return fmt.Sprintf("entries: %d, qlen: %d\n", s.Entries, s.QueueLen)
}
