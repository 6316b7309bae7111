//go:build integration

package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"math/big"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/test/ledger/natsload"
	"github.com/holdfast-dev/holdfast/test/support/poll"
	"github.com/holdfast-dev/holdfast/test/support/ports"
)

const binaryVariable = "HOLDFAST_NATS_SERVER"

func serverBinary(t *testing.T) string {
	t.Helper()
	path := os.Getenv(binaryVariable)
	if path == "" {
		t.Fatalf("%s is not set: it must be the path of a nats-server (make test builds one and sets it)", binaryVariable)
	}
	return path
}

// server is one nats-server process on loopback, restarted on the same ports and disk.
type server struct {
	binary, name, config string
	client, monitor      int
	process              *exec.Cmd
	ended                chan struct{}
}

type servers []*server

// startServers starts n servers, clustered when there are several; extra goes into each configuration.
func startServers(t *testing.T, n int, extra map[string]any) servers {
	t.Helper()
	binary := serverBinary(t)
	dir := t.TempDir()
	free := ports.Reserve(t, 3*n)
	var routes []string
	for i := range n {
		routes = append(routes, fmt.Sprintf("nats://127.0.0.1:%d", free[3*i+2]))
	}

	var all servers
	for i := range n {
		s := &server{binary: binary, name: fmt.Sprintf("n%d", i), client: free[3*i], monitor: free[3*i+1]}
		config := map[string]any{
			"server_name": s.name, "host": "127.0.0.1", "port": s.client, "http": fmt.Sprintf("127.0.0.1:%d", s.monitor),
			// A NatsCluster flushes each write too. Otherwise a killed server can keep the values of a purged key.
			"jetstream": map[string]any{"store_dir": filepath.Join(dir, s.name), "sync_interval": "always"},
			// 30s is the minimum. With few clients, the server exits sooner.
			"lame_duck_duration": "30s", "lame_duck_grace_period": "1s",
		}

		if n > 1 {
			config["cluster"] = map[string]any{"name": "c", "host": "127.0.0.1", "port": free[3*i+2], "routes": routes}
		}
		maps.Copy(config, extra)
		content, err := json.Marshal(config)
		if err != nil {
			t.Fatal(err)
		}
		s.config = filepath.Join(dir, s.name+".json")
		if err := os.WriteFile(s.config, content, 0o600); err != nil {
			t.Fatal(err)
		}
		s.start(t)
		all = append(all, s)
	}
	return all
}

func (s *server) start(t *testing.T) {
	t.Helper()
	s.process = exec.CommandContext(t.Context(), s.binary, "-c", s.config)
	s.ended = make(chan struct{})
	if err := s.process.Start(); err != nil {
		t.Fatalf("start %s: %v", s.binary, err)
	}
	process := s.process
	ended := s.ended
	go func() {
		_ = process.Wait()
		close(ended)
	}()
	// The test's context is cancelled before cleanup, which kills the process.
	t.Cleanup(func() { <-ended })
}

// end sends the signal and waits for the process to be gone.
func (s *server) end(t *testing.T, signal syscall.Signal) {
	t.Helper()
	if err := s.process.Process.Signal(signal); err != nil {
		t.Fatal(err)
	}
	select {
	case <-s.ended:
	case <-time.After(40 * time.Second):
		t.Fatalf("%s has not ended 40 s after %v", s.name, signal)
	}
}

func (all servers) url() string {
	var list []string
	for _, s := range all {
		list = append(list, fmt.Sprintf("nats://127.0.0.1:%d", s.client))
	}
	return strings.Join(list, ",")
}

func (all servers) client(t *testing.T) jetstream.JetStream {
	t.Helper()
	c, err := nats.Connect(all.url(), natsload.ClientOptions()...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	js, err := jetstream.New(c)
	if err != nil {
		t.Fatal(err)
	}
	return js
}

// awaitSettled waits until every server is healthy and every stream and consumer has a leader and only current
// replicas.
func (all servers) awaitSettled(t *testing.T, js jetstream.JetStream) {
	t.Helper()
	poll.Eventually(t, time.Minute, "servers settled", func(ctx context.Context) error {
		for _, s := range all {
			var health struct{}
			if err := s.query(ctx, "healthz", &health); err != nil {
				return err
			}
		}

		streams := js.ListStreams(ctx)
		for info := range streams.Info() {
			if err := checkReplicas(info.Config.Name, info.Cluster); err != nil {
				return err
			}
			stream, err := js.Stream(ctx, info.Config.Name)
			if err != nil {
				return err
			}
			consumers := stream.ListConsumers(ctx)
			for info := range consumers.Info() {
				if err := checkReplicas(info.Stream+" "+info.Name, info.Cluster); err != nil {
					return err
				}
			}
			if err := consumers.Err(); err != nil {
				return err
			}
		}
		return streams.Err()
	})
}

// query decodes a monitoring endpoint into reply.
func (s *server) query(ctx context.Context, page string, reply any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet,
		fmt.Sprintf("http://127.0.0.1:%d/%s", s.monitor, page), nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s, %s: %s", s.name, page, response.Status)
	}
	return json.NewDecoder(response.Body).Decode(reply)
}

func checkReplicas(what string, cluster *jetstream.ClusterInfo) error {
	if cluster == nil || cluster.Leader == "" {
		return fmt.Errorf("%s has no leader", what)
	}
	for _, replica := range cluster.Replicas {
		if !replica.Current || replica.Offline {
			return fmt.Errorf("%s: %s is not current", what, replica.Name)
		}
	}
	return nil
}

// selfSigned writes a self-signed certificate for 127.0.0.1 and returns the file paths.
func selfSigned(t *testing.T) (certificate, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "ledger test"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore:   time.Now().Add(-time.Minute), NotAfter: time.Now().Add(time.Hour), IsCA: true,
		BasicConstraintsValid: true,
	}

	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalECPrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()

	certificate = filepath.Join(dir, "tls.crt")
	key = filepath.Join(dir, "tls.key")
	for path, block := range map[string]*pem.Block{
		certificate: {Type: "CERTIFICATE", Bytes: der}, key: {Type: "EC PRIVATE KEY", Bytes: keyDER},
	} {
		if err := os.WriteFile(path, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return certificate, key
}
