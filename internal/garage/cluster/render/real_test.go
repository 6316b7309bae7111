//go:build integration

package render_test

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"github.com/pelletier/go-toml/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/support/ports"
)

// serversVariable lists the Garage binaries to test, oldest first: 2.3.0=/path/to/one,2.4.1=/path/to/another.
const serversVariable = "HOLDFAST_GARAGE_SERVERS"

type program struct{ version, path string }

// realServers returns the Garage binaries. It fails rather than skips if there are none.
func realServers(t *testing.T) []program {
	t.Helper()
	var out []program
	for entry := range strings.SplitSeq(os.Getenv(serversVariable), ",") {
		if version, path, ok := strings.Cut(strings.TrimSpace(entry), "="); ok {
			out = append(out, program{version, path})
		}
	}

	if len(out) == 0 {
		t.Fatalf("%s is not set: `make test` builds garage and sets it, as version=path, separated by commas and "+
			"oldest first", serversVariable)
	}
	return out
}

// sandbox is a temporary directory that acts as a container's root, with a garage.toml that listens on loopback.
type sandbox struct {
	root, file string
	config     map[string]any
	disks      []string
	container  corev1.Container
	admin      string // Admin API address
}

func newSandbox(t *testing.T, in render.Input) *sandbox {
	t.Helper()
	node := first(t, in)
	s := &sandbox{root: t.TempDir(), config: parse(t, node.Config), container: container(node)}
	s.file = filepath.Join(s.root, render.ConfigKey)
	for _, key := range []string{"metadata_dir", "metadata_snapshots_dir"} {
		s.move(t, s.config, key)
	}

	if disks, ok := s.config["data_dir"].([]any); !ok {
		s.disks = append(s.disks, s.move(t, s.config, "data_dir"))
	} else {
		for _, disk := range disks {
			s.disks = append(s.disks, s.move(t, disk.(map[string]any), "path"))
		}
	}

	free := freeAddresses(t, 5)
	s.config["rpc_bind_addr"] = free[0]
	if _, announced := s.config["rpc_public_addr"]; announced {
		s.config["rpc_public_addr"] = free[0]
	}

	for i, at := range [][2]string{
		{"s3_api", "api_bind_addr"}, {"s3_web", "bind_addr"}, {"k2v_api", "api_bind_addr"}, {"admin", "api_bind_addr"},
	} {
		if of, existing := s.config[at[0]].(map[string]any); existing {
			of[at[1]] = free[i+1]
		}
	}

	s.admin = free[4]
	return s
}

// move relocates the path under key, if any, into the sandbox.
func (s *sandbox) move(t *testing.T, table map[string]any, key string) string {
	t.Helper()
	path, ok := table[key].(string)
	if !ok {
		return ""
	}
	path = filepath.Join(s.root, path)
	if err := os.MkdirAll(path, 0o755); err != nil {
		t.Fatal(err)
	}
	table[key] = path
	return path
}

// freeAddresses returns n unused loopback addresses.
func freeAddresses(t *testing.T, n int) []string {
	t.Helper()
	var out []string
	for range n {
		out = append(out, ports.Address(t))
	}
	return out
}

// secrets maps Secret keys to test values.
var secrets = map[string]string{
	render.KeyRPCSecret: strings.Repeat("5e", 32), render.KeyAdminToken: strings.Repeat("ad", 16),
	render.KeyMetricsToken: strings.Repeat("3e", 16),
}

// command returns the server command with the rendered container's environment.
func (s *sandbox) command(ctx context.Context, t *testing.T, garage string) *exec.Cmd {
	t.Helper()
	text, err := toml.Marshal(s.config)
	if err == nil {
		err = os.WriteFile(s.file, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}

	command := exec.CommandContext(ctx, garage, s.container.Command[1:]...)
	for _, variable := range s.container.Env {
		value := strings.Replace(variable.Value, "/etc/garage/"+render.ConfigKey, s.file, 1)
		if variable.ValueFrom != nil {
			value = secrets[variable.ValueFrom.SecretKeyRef.Key]
		}
		command.Env = append(command.Env, variable.Name+"="+value)
	}
	return command
}

// Every configuration variant starts a server with a working Admin API.
func TestRealServerStarts(t *testing.T) {
	for _, garage := range realServers(t) {
		for name, in := range variants() {
			if name == withFjall {
				continue
			}
			t.Run(garage.version+"/"+name, func(t *testing.T) {
				s := newSandbox(t, in)
				s.start(t, garage.path)
				g := gomega.NewWithT(t)

				// Only the admin token from the Secret is accepted.
				g.Eventually(func() error { return s.get("/v2/GetClusterStatus", render.KeyAdminToken) },
					30*time.Second, 50*time.Millisecond).Should(gomega.Succeed())
				g.Expect(s.get("/v2/GetClusterStatus", render.KeyRPCSecret)).NotTo(gomega.Succeed())

				if name == "everything" {
					g.Expect(s.get("/metrics", "")).NotTo(gomega.Succeed(), "metrics_require_token")
					g.Expect(s.get("/metrics", render.KeyMetricsToken)).To(gomega.Succeed())
				}
				for _, disk := range s.disks {
					if _, err := os.Stat(filepath.Join(disk, "garage-marker")); err != nil {
						t.Errorf("a disk without Garage's marker: %v", err)
					}
				}
			})
		}
	}
}

// start runs a server until the test ends.
func (s *sandbox) start(t *testing.T, garage string) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	command := s.command(ctx, t, garage)
	var log bytes.Buffer
	command.Stdout = &log
	command.Stderr = &log
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = command.Wait() // it is killed
	}()
	t.Cleanup(func() {
		cancel()
		<-ended
		if t.Failed() {
			text, _ := os.ReadFile(s.file)
			t.Logf("%s\n%s", log.String(), text)
		}
	})
}

// get requests path with the token stored under key, and returns an error unless the status is 200.
func (s *sandbox) get(path, key string) error {
	request, err := http.NewRequest(http.MethodGet, "http://"+s.admin+path, nil)
	if err != nil {
		return err
	}
	if key != "" {
		request.Header.Set("Authorization", "Bearer "+secrets[key])
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s returned %s", path, response.Status)
	}
	return nil
}

// Garage ignores unknown keys. To prove that it knows each key, the test sets a value of the wrong type and expects an
// error that names the key.
func TestRealServerKnowsEveryKey(t *testing.T) {
	for _, garage := range realServers(t) {
		t.Run(garage.version, func(t *testing.T) {
			hasPublicEndpoint := !render.IsOlder("garage:v"+garage.version, adminapi.Version{Major: 2, Minor: 5})
			for key, kind := range render.ConfigKeys() {
				if strings.HasPrefix(key, "s3_api.public_endpoint") && !hasPublicEndpoint {
					continue
				}

				t.Run(key, func(t *testing.T) {
					s := newSandbox(t, everything())
					tables := strings.Split(key, ".")
					set(s.config, tables, wrong(kind))
					ended, output := s.refuses(t, garage.path)
					if !ended {
						t.Fatalf("a server starts with %s = %v: it does not know the key\n%s", key, wrong(kind), output)
					}

					// Garage prints the offending line. For a disk entry, it names only data_dir.
					about := tables[len(tables)-1] + " = "
					if tables[0] == "data_dir" {
						about = "data_dir"
					}

					if !strings.Contains(output, "TOML parse error") || !strings.Contains(output, about) {
						t.Errorf("refused, but not for %s:\n%s", key, output)
					}
				})
			}
			for _, key := range []string{
				"made_up", "s3_api.made_up", "s3_web.made_up", "k2v_api.made_up", "admin.made_up", "data_dir.made_up",
			} {
				t.Run(key, func(t *testing.T) {
					s := newSandbox(t, everything())
					set(s.config, strings.Split(key, "."), true)
					if ended, output := s.refuses(t, garage.path); ended {
						t.Errorf("Garage now rejects unknown keys, so this test can be simplified\n%s", output)
					}
				})
			}
		})
	}
}

// wrong returns a value of the wrong type for kind. No interface-typed key accepts a boolean.
func wrong(kind reflect.Kind) any {
	if kind == reflect.Bool {
		return "wrong"
	}
	return true
}

// set stores value at a path of tables, descending into every entry of a list.
func set(table map[string]any, path []string, value any) {
	if len(path) == 1 {
		table[path[0]] = value
		return
	}
	switch below := table[path[0]].(type) {
	case map[string]any:
		set(below, path[1:], value)
	case []any:
		for _, entry := range below {
			set(entry.(map[string]any), path[1:], value)
		}
	default:
		table[path[0]] = map[string]any{path[1]: value}
	}
}

// refuses starts a server and reports whether it exited with an error before its Admin API responded.
func (s *sandbox) refuses(t *testing.T, garage string) (bool, string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	command := s.command(ctx, t, garage)
	var output bytes.Buffer
	command.Stdout = &output
	command.Stderr = &output
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	failed := false
	go func() {
		defer close(ended)
		failed = command.Wait() != nil
	}()

	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ended:
			return failed, output.String()
		case <-tick.C:
			if s.get("/v2/GetClusterStatus", render.KeyAdminToken) == nil {
				cancel()
				<-ended
				return false, output.String()
			}
		}
	}
}

// The test servers are built without Fjall, so TestRealServerStarts skips that variant. If this test fails, stop
// skipping it.
func TestRealServerRunsWithoutFjall(t *testing.T) {
	for _, garage := range realServers(t) {
		ended, output := newSandbox(t, variants()[withFjall]).refuses(t, garage.path)
		if !ended || !slices.ContainsFunc(strings.Split(strings.ToLower(output), "\n"),
			func(line string) bool { return strings.Contains(line, "fjall") }) {
			t.Errorf("%s does not refuse the engine:\n%s", garage.version, output)
		}
	}
}
