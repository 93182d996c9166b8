// Package configfile reads the settings file of the daemon, and says what is wrong with settings. The
// daemon and package config, which has them in the form of 2017, are built on it.
package configfile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/BurntSushi/toml"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/defaultpath"
)

// Defaults.
const (
	DefaultDataDir          = defaultpath.DataDir
	DefaultExecRoot         = defaultpath.ExecRoot
	defaultAnnounceCount    = 3
	defaultAnnounceInterval = time.Second
	// DefaultRotateKeys is how old a host's key for encrypted networks gets.
	DefaultRotateKeys = 30 * 24 * time.Hour
	// storeFile is the place of the records below the data dir, as callers of 2017 know it.
	storeFile = "network/files/local-kv.db"
)

// Names of stores that need no server.
const (
	StoreBolt   = "boltdb"
	StoreMemory = "memory"
)

// labelPrefix starts the labels of this library; others belong to another program.
const labelPrefix = "com.docker.network"

// maxFileSize keeps a wrong path, such as a device, from being read for ever.
const maxFileSize = 1 << 20

// File is what a settings file says, with the defaults of what it does not say. Its keys are the fields'
// names, in any case.
type File struct {
	Title         string
	Daemon        Daemon
	Cluster       Cluster
	Scopes        Scopes
	Datastore     Datastore
	Orchestration Orchestration
	// Dnet came after 2017.
	Dnet Dnet
}

// Daemon configures the controller itself; config.DaemonCfg says what the fields mean.
type Daemon struct {
	Debug               bool
	DataDir             string
	Experimental        bool
	ExecRoot            string
	HostNamespace       string
	DefaultNetwork      string
	DefaultDriver       string
	Labels              []string
	NeverUse            []string
	FirewallBackend     string
	AcceptMark          string
	DisableFastPath     bool
	ConntrackLimit      ConntrackLimit
	DefaultAddressPools []AddressPool
	AnnounceCount       int
	AnnounceInterval    time.Duration
	RotateKeys          time.Duration
}

// Cluster says how nodes find each other; config.ClusterCfg says what the fields mean.
type Cluster struct {
	Discovery string
	Address   string
	Heartbeat uint64 // seconds
}

// Orchestration configures dnet as a node of a cluster of its own.
type Orchestration struct {
	Agent   bool
	Manager bool
	// Bind is the interface or address to listen on.
	Bind string
	// Peer is the address of a node to join.
	Peer string
}

// Scopes has the stores: of one host, and of all hosts.
type Scopes struct {
	Global Scope
	Local  Scope
}

// Scope has one store.
type Scope struct{ Client Client }

// Client names a store, and says where it is. In the zero Client there is none.
type Client struct {
	Provider string
	Address  string
	// TLSCACert, TLSCert and TLSKey are PEM files for a connection with TLS: the authority that signed the
	// servers' certificates, and this host's certificate and key. They go together.
	TLSCACert, TLSCert, TLSKey string
}

// Datastore is the older form of the global scope. It is empty in a File that was read.
type Datastore struct {
	// Embedded says that there is no store outside, and thus no client.
	Embedded bool
	Client   Client
}

// Default returns the defaults.
func Default() *File {
	f := &File{Daemon: Daemon{
		DataDir: DefaultDataDir, ExecRoot: DefaultExecRoot, AnnounceCount: defaultAnnounceCount, AnnounceInterval: defaultAnnounceInterval,
		RotateKeys: DefaultRotateKeys,
	}}
	f.Scopes.Local.Client = localStore(DefaultDataDir)
	return f
}

func localStore(dataDir string) Client {
	return Client{Provider: StoreBolt, Address: filepath.Join(dataDir, storeFile)}
}

// SetDataDir moves the data dir, and with it the records, unless there is another place for them.
func (f *File) SetDataDir(dir string) {
	if local := &f.Scopes.Local.Client; *local == localStore(f.Daemon.DataDir) || *local == (Client{}) {
		*local = localStore(dir)
	}
	f.Daemon.DataDir = dir
}

// Override puts what flags say in the place of the settings with the same names. They are the fields of a
// struct, or pointers where zero says something; zero and nil change nothing.
func (f *File) Override(flags any) {
	given := reflect.ValueOf(flags)
	if dir := given.FieldByName("DataDir").String(); dir != "" {
		f.SetDataDir(dir)
	}
	for _, table := range []reflect.Value{reflect.ValueOf(&f.Daemon).Elem(), reflect.ValueOf(&f.Dnet).Elem()} {
		for i := range table.NumField() {
			flag := given.FieldByName(table.Type().Field(i).Name)
			if flag.IsValid() && !flag.IsZero() {
				table.Field(i).Set(reflect.Indirect(flag).Convert(table.Field(i).Type()))
			}
		}
	}
}

// Read reads a file. One that does not exist is NotFound. Bad syntax, an unknown key or a bad value is
// Invalid, and the error names the key, the line where it can, and for an unknown key the nearest known
// one.
func Read(name string) (*File, error) {
	op := fmt.Sprintf("configuration file %q", name)
	text, err := readFile(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, cnm.E(op, cnm.NotFound, fs.ErrNotExist)
	case err != nil:
		return nil, cnm.E(op, cnm.Internal, err)
	}
	f, err := parse(text)
	if err != nil {
		return nil, cnm.E(op, cnm.Invalid, err)
	}
	return f, nil
}

func readFile(name string) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close() //nolint:errcheck // read only
	text, err := io.ReadAll(io.LimitReader(f, maxFileSize+1))
	if err != nil {
		return "", err
	}
	if len(text) > maxFileSize {
		return "", fmt.Errorf("is larger than %d bytes", maxFileSize)
	}
	return string(text), nil
}

func parse(text string) (*File, error) {
	f := Default()
	f.Scopes.Local.Client = Client{}
	meta, err := toml.Decode(text, f)
	if err != nil {
		return nil, describe(err)
	}
	if err := checkKeys(text, meta); err != nil {
		return nil, err
	}
	if err := f.complete(); err != nil {
		return nil, err
	}
	if err := f.Check(); err != nil {
		return nil, err
	}
	return f, nil
}

// describe words a decoder's error with its line and key.
func describe(err error) error {
	var syntax toml.ParseError
	if !errors.As(err, &syntax) {
		return err
	}
	where := fmt.Sprintf("line %d", syntax.Position.Line)
	if syntax.LastKey != "" {
		where += fmt.Sprintf(": key %q", syntax.LastKey)
	}
	return fmt.Errorf("%s: %s", where, strings.ReplaceAll(syntax.Message, "\n", " "))
}

// complete fills in what empty texts mean, and drops space around names.
func (f *File) complete() error {
	d, global, local := &f.Daemon, &f.Scopes.Global.Client, &f.Scopes.Local.Client
	d.DataDir, d.ExecRoot = cmp.Or(d.DataDir, DefaultDataDir), cmp.Or(d.ExecRoot, DefaultExecRoot)
	d.Labels = slices.DeleteFunc(d.Labels, func(label string) bool { return !strings.HasPrefix(label, labelPrefix) })
	switch older := f.Datastore.Client; {
	case older == Client{}:
	case *global != Client{}:
		return errors.New("[datastore.client] is the older form of [scopes.global.client]; give one of them")
	case f.Datastore.Embedded:
		return errors.New("[datastore]: is embedded, so there can be no [datastore.client]")
	default:
		*global = older
	}
	f.Datastore = Datastore{}
	for _, text := range []*string{
		&d.DefaultNetwork, &d.DefaultDriver, &f.Cluster.Address, &f.Cluster.Discovery,
		&global.Provider, &global.Address, &local.Provider, &local.Address,
	} {
		*text = strings.TrimSpace(*text)
	}
	if local.Provider = cmp.Or(local.Provider, StoreBolt); local.Provider == StoreBolt {
		local.Address = cmp.Or(local.Address, localStore(d.DataDir).Address)
	}
	return nil
}
