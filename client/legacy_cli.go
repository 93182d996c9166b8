package client

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// CallFunc sends a request to the REST API. Its parameters are the HTTP method, the path with its query string, the
// request body and the headers. The body is encoded as JSON, and nil means no body. It returns the body, headers and
// status code of the response.
type CallFunc func(string, string, any, map[string][]string) (io.ReadCloser, http.Header, int, error)

// NetworkCli lets another program offer the "network" and "service" commands of moby/libnetwork. Each method takes a
// chain parameter, which holds the preceding words of the command line and is shown in usage messages. Flags must come
// before positional arguments. New code should use Client.
type NetworkCli struct {
	out, err io.Writer
	call     CallFunc
}

// NewNetworkCli returns a NetworkCli that sends its API requests through the given CallFunc. Its commands print results
// to the writer out, and usage messages to the writer err.
func NewNetworkCli(out, err io.Writer, call CallFunc) *NetworkCli { return &NetworkCli{out, err, call} }

// Cmd runs the command named by args, such as "network", "create", "web". The chain parameter holds the words that
// precede args on the command line, such as the program's name. It is shown in usage messages.
func (c *NetworkCli) Cmd(chain string, args ...string) error {
	return c.dispatch(chain, args, subcommands{"network": c.CmdNetwork, "service": c.CmdService})
}

type subcommands map[string]func(string, ...string) error

func (c *NetworkCli) dispatch(chain string, args []string, commands subcommands) error {
	names := strings.Join(slices.Sorted(maps.Keys(commands)), "|")
	if len(args) == 0 || slices.Contains([]string{"-h", "-help", "--help"}, args[0]) {
		_, err := fmt.Fprintf(c.err, "Usage: %s %s\n", chain, names)
		return err
	}
	if run := commands[args[0]]; run != nil {
		return run(chain+" "+args[0], args[1:]...)
	}
	return cnm.E(chain, cnm.Invalid, fmt.Errorf("unknown command %q: want %s", args[0], names))
}

// cliCommand holds the flags of one command, and the names of its positional arguments.
type cliCommand struct {
	*flag.FlagSet
	operands []string
}

func (c *NetworkCli) command(chain string, operands ...string) cliCommand {
	flags := flag.NewFlagSet(strings.Join(append([]string{chain, "[OPTIONS]"}, operands...), " "), flag.ContinueOnError)
	flags.SetOutput(c.err)
	return cliCommand{flags, operands}
}

func (f cliCommand) alias(short, long string) { f.Var(f.Lookup(long).Value, short, "same as -"+long) }

func (f cliCommand) list(to *[]string, name, usage string) {
	f.Func(name, usage, func(value string) error { *to = append(*to, strings.Split(value, ",")...); return nil })
}

func (f cliCommand) run(args []string, do func() error) error {
	switch err := f.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		return nil
	case err != nil:
		return cnm.E("", cnm.Invalid, err)
	case f.NArg() != len(f.operands):
		return cnm.E("", cnm.Invalid, errors.New("usage: "+f.Name()))
	}
	return do()
}

// cliTable holds the --quiet and --no-trunc flags of a list command, and prints the list. The first column is an ID.
type cliTable struct{ quiet, whole *bool }

func (f cliCommand) table() cliTable {
	t := cliTable{f.Bool("quiet", false, "print only IDs"), f.Bool("no-trunc", false, "print whole IDs")}
	f.alias("q", "quiet")
	return t
}

func (t cliTable) id(id string) string {
	if *t.whole {
		return id
	}
	return id[:min(len(id), 12)]
}

func (t cliTable) print(to io.Writer, header string, rows [][]string) error {
	var text strings.Builder
	if !*t.quiet {
		text.WriteString(header + "\n")
	}
	for _, row := range rows {
		if *t.quiet {
			row = row[:1]
		}
		text.WriteString(strings.Join(row, "\t") + "\n")
	}
	w := tabwriter.NewWriter(to, 20, 1, 3, ' ', 0)
	_, err := io.WriteString(w, text.String())
	return errors.Join(err, w.Flush())
}

func (c *NetworkCli) request(method, path string, in, out any) error {
	body, _, status, err := c.call(method, path, in, nil)
	var content []byte
	if body != nil {
		defer body.Close() //nolint:errcheck // it is only read
		if err == nil {
			content, err = io.ReadAll(body)
		}
	}
	switch {
	case err != nil:
		return err
	case status >= http.StatusBadRequest:
		return cnm.E(method+" "+path, httpapi.KindOfStatus(status), fmt.Errorf("status %d: %s", status, bytes.TrimSpace(content)))
	case out == nil:
		return nil
	}
	return json.Unmarshal(content, out)
}

// create posts an object and prints its ID.
func (c *NetworkCli) create(path string, in any) error {
	var id string
	if err := c.request(http.MethodPost, path, in, &id); err != nil {
		return err
	}
	_, err := fmt.Fprintln(c.out, id)
	return err
}

// cliObject has the fields of a network, service or sandbox that the commands print.
type cliObject struct {
	ID, Name, Type, Network string
	Endpoints               []cliObject
}

// find looks up an object by name. It tries each query URL in turn, until one returns a result.
func (c *NetworkCli) find(kind, name string, queries ...string) (cliObject, error) {
	op := fmt.Sprintf("%s %q", kind, name)
	if name == "" {
		return cliObject{}, cnm.E(op, cnm.Invalid, errors.New("the name is empty"))
	}
	for _, query := range queries {
		var found []cliObject
		switch err := c.request(http.MethodGet, query+url.QueryEscape(name), nil, &found); {
		case err != nil:
			return cliObject{}, err
		case len(found) == 1:
			return found[0], nil
		case len(found) > 1:
			return cliObject{}, cnm.E(op, cnm.Invalid, fmt.Errorf("is ambiguous: %d match", len(found)))
		}
	}
	return cliObject{}, cnm.E(op, cnm.NotFound, errors.New("not found"))
}
