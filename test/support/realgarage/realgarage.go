// Package realgarage runs real Garage processes on the loopback interface for tests.
//
// Each server has its own directories and an address derived from the test's process ID, so test binaries can run in
// parallel. RPC traffic passes through relays, which can simulate network partitions and slow links.
package realgarage

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/support/poll"
	"github.com/holdfast-dev/holdfast/test/support/ports"
	"github.com/holdfast-dev/holdfast/test/support/process"
)

const (
	// ProgramsVariable is the environment variable with the programs to run, as "2.3.0=/path,2.4.1=/path", the oldest
	// first.
	ProgramsVariable = "HOLDFAST_GARAGE_SERVERS"
	// ShortDelayVariable is the environment variable with the path of the variant for tests, see ShortDelay.
	ShortDelayVariable = "HOLDFAST_GARAGE_SHORT_DELAY"
)

// Program is a Garage binary.
type Program struct {
	// Version is its version, for instance "2.4.1".
	Version string
	// Path is the location of the binary.
	Path string
	// BlockDelay is how long the server keeps an unreferenced block.
	BlockDelay time.Duration
}

// ConvertToLMDB runs garage convert-db on the SQLite database in a metadata directory.
func (p Program) ConvertToLMDB(ctx context.Context, metadata string) error {
	command := exec.CommandContext(ctx, p.Path, "convert-db",
		"-a", "sqlite", "-i", "db.sqlite", "-b", "lmdb", "-o", "db.lmdb")
	command.Dir = metadata
	if output, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, output)
	}
	return nil
}

// Programs returns the binaries listed in ProgramsVariable, oldest first.
func Programs() ([]Program, error) {
	list := os.Getenv(ProgramsVariable)
	if list == "" {
		return nil, fmt.Errorf("%s is not set: it must list Garage servers as version=path, which `make test` builds",
			ProgramsVariable)
	}

	var programs []Program
	for entry := range strings.SplitSeq(list, ",") {
		version, path, found := strings.Cut(entry, "=")
		if !found {
			return nil, fmt.Errorf("%s: %q is not version=path", ProgramsVariable, entry)
		}
		if _, err := os.Stat(path); err != nil {
			return nil, fmt.Errorf("%s: %w", ProgramsVariable, err)
		}
		programs = append(programs, Program{Version: version, Path: path, BlockDelay: 600 * time.Second})
	}
	return programs, nil
}

// ShortDelay returns a test build of Garage 2.5.0. It keeps unreferenced blocks for 20 s instead of 600 s, and uses a
// cheap hash for the admin token.
func ShortDelay() (Program, error) {
	path := os.Getenv(ShortDelayVariable)
	if path == "" {
		return Program{}, fmt.Errorf("%s is not set: it must be the path of a Garage with a short block delay, "+
			"which `make test GARAGE=source` builds", ShortDelayVariable)
	}
	if _, err := os.Stat(path); err != nil {
		return Program{}, fmt.Errorf("%s: %w", ShortDelayVariable, err)
	}
	return Program{Version: "2.5.0", Path: path, BlockDelay: 20 * time.Second}, nil
}

// HasTestBuild reports whether the build of ShortDelay is available. "make test" compiles it only on request.
func HasTestBuild() bool { return os.Getenv(ShortDelayVariable) != "" }

// NeedsTestBuild skips a test that depends on the short delays or the version of that build, unless it is available.
func NeedsTestBuild(tb testing.TB) {
	tb.Helper()
	if !HasTestBuild() {
		tb.Skip("needs the test build of Garage")
	}
}

// Default returns the build of ShortDelay if it is available, and otherwise the newest of Programs.
func Default() (Program, error) {
	if HasTestBuild() {
		return ShortDelay()
	}
	programs, err := Programs()
	if err != nil {
		return Program{}, err
	}
	return programs[len(programs)-1], nil
}

// Ports of each server, at its own address.
const (
	s3Port    = 3900
	rpcPort   = 3901
	relayPort = 3902
	adminPort = 3903
)

const (
	// Token is the static admin token of every server.
	Token = "8f1b1d4c9e0a4f5bb1a3d2c6e7f80912"
	// Region is the S3 region of every server.
	Region = "garage"

	secret = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
	// startTimeout is generous: a server normally starts within a second.
	startTimeout = 30 * time.Second
	pollInterval = 20 * time.Millisecond
)

// Options configure a Cluster.
type Options struct {
	// Nodes is the number of servers.
	Nodes int
	// ReplicationFactor defaults to 3.
	ReplicationFactor int
	// Settings optionally returns configuration overrides for server i. TOML tables are nested maps, as in {"admin":
	// {"metrics_token": "…"}}.
	Settings func(i int) map[string]any
}

// Server is one Garage process and its files.
type Server struct {
	process.Process

	// Name is garage-0, garage-1, …
	Name string
	// Admin is the base URL of its Admin API, S3 that of its S3 API, and RPC the address and port at which others reach
	// it.
	Admin, S3, RPC string
	// MetadataDir and DataDir are its folders.
	MetadataDir, DataDir string
	// Program is what the next Start runs.
	Program Program
	// Config is its configuration, which it reads when it starts.
	Config map[string]any

	address string
	dir     string
	relay   *relay
}

// Cluster is a set of servers that list each other as bootstrap peers. It starts without a layout.
type Cluster []*Server

// New prepares servers with their files under dir, and starts none. Each has an identity, and the others as bootstrap
// peers.
func New(program Program, dir string, options Options) (Cluster, error) {
	var servers Cluster
	var peers []string
	for i := range options.Nodes {
		server := &Server{Name: fmt.Sprintf("garage-%d", i), Program: program, address: ports.Host()}
		server.dir = filepath.Join(dir, server.Name)
		server.Admin = fmt.Sprintf("http://%s:%d", server.address, adminPort)
		server.S3 = fmt.Sprintf("http://%s:%d", server.address, s3Port)
		server.RPC = fmt.Sprintf("%s:%d", server.address, relayPort)
		server.MetadataDir = filepath.Join(server.dir, "meta")
		server.DataDir = filepath.Join(server.dir, "data")
		if err := server.identify(); err != nil {
			return nil, err
		}
		id, err := server.ID()
		if err != nil {
			return nil, err
		}
		peers = append(peers, id+"@"+server.RPC)
		servers = append(servers, server)
	}

	for i, server := range servers {
		server.Config = server.config(cmp.Or(options.ReplicationFactor, 3), peers)
		if options.Settings != nil {
			merge(server.Config, options.Settings(i))
		}
	}
	return servers, nil
}

// identify generates the node key, so that the ID is known before the first start. Garage uses the same Ed25519 key
// format as Go.
func (s *Server) identify() error {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return fmt.Errorf("generate the node key of %s: %w", s.Name, err)
	}
	for _, dir := range []string{s.MetadataDir, s.DataDir} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return fmt.Errorf("create the directories of %s: %w", s.Name, err)
		}
	}
	if err := os.WriteFile(filepath.Join(s.MetadataDir, "node_key"), private, 0o600); err != nil {
		return fmt.Errorf("write the identity of %s: %w", s.Name, err)
	}
	return os.WriteFile(filepath.Join(s.MetadataDir, "node_key.pub"), public, 0o600)
}

// ID reads the node ID from the metadata directory.
func (s *Server) ID() (string, error) {
	public, err := os.ReadFile(filepath.Join(s.MetadataDir, "node_key.pub"))
	if err != nil {
		return "", fmt.Errorf("read the identity of %s: %w", s.Name, err)
	}
	return hex.EncodeToString(public), nil
}

// Wipe deletes a stopped server's data and metadata, so that it starts with a new node ID.
func (s *Server) Wipe() error {
	return errors.Join(os.RemoveAll(s.MetadataDir), os.RemoveAll(s.DataDir))
}

// Log returns the path of the server's log file.
func (s *Server) Log() string { return filepath.Join(s.dir, "log") }

// Start writes the configuration, starts the process and does not wait for it to answer.
func (s *Server) Start() error {
	path := filepath.Join(s.dir, "garage.toml")
	if err := os.WriteFile(path, toml(s.Config), 0o600); err != nil {
		return fmt.Errorf("write the configuration of %s: %w", s.Name, err)
	}
	if s.relay == nil {
		relay, err := listen(s.RPC, fmt.Sprintf("%s:%d", s.address, rpcPort))
		if err != nil {
			return fmt.Errorf("relay the connections of %s: %w", s.Name, err)
		}
		s.relay = relay
	}
	return s.Process.Start(s.Name, s.Log(), s.Program.Path, "-c", path, "server")
}

// Await returns when the server answers its Admin API, or with an error when it does not within 30 s.
func (s *Server) Await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()

	err := poll.Until(ctx, pollInterval, func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.Admin+"/health", nil)
		if err != nil {
			return err
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		return response.Body.Close()
	})
	if err != nil {
		return fmt.Errorf("%s does not answer: %w; see %s", s.Name, err, s.Log())
	}
	return nil
}

// Cut partitions server i from its peers. Clients can still reach it.
func (c Cluster) Cut(i int) {
	for at, server := range c {
		if server.relay != nil && at != i {
			server.relay.refuse(c[i].address)
		}
	}
	c[i].relay.refuse("")
}

// Heal ends the partition of server i. Nodes reconnect within 30 s, or on ConnectClusterNodes.
func (c Cluster) Heal(i int) {
	for _, server := range c {
		if server.relay != nil {
			server.relay.admit(c[i].address)
		}
	}
	c[i].relay.admit("")
}

// Throttle limits the bandwidth between any two servers, in each direction. All servers must have started.
func (c Cluster) Throttle(bytesPerSecond int64) {
	for _, server := range c {
		server.relay.bytesPerSecond.Store(bytesPerSecond)
	}
}

// Close kills every process and ends the relays.
func (c Cluster) Close() error {
	var failed []error
	for _, server := range c {
		failed = append(failed, server.Kill())
		if server.relay != nil {
			failed = append(failed, server.relay.close())
			server.relay = nil
		}
	}
	return errors.Join(failed...)
}
