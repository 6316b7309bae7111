//go:build e2e && linux

package install

import (
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

var publisher = &authn.Basic{Username: "publisher", Password: "password"}

// testRegistry is an in-memory OCI registry on loopback. Like a public one, it uses TLS and needs a login to push.
type testRegistry struct {
	address string
	// login is the make variable that supplies the credentials, in the form in which "docker login" stores them.
	login  string
	server *httptest.Server
	faults *faultyHandler
}

// A faultyHandler refuses some requests, and counts the uploads among the others.
type faultyHandler struct {
	next    http.Handler
	refused atomic.Pointer[requestPattern]
	writes  atomic.Int64
	// private makes the registry require a login for reads too.
	private atomic.Bool
}

type requestPattern struct{ method, partOfPath string }

func (h *faultyHandler) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	if p := h.refused.Load(); p != nil && request.Method == p.method && strings.Contains(request.URL.Path, p.partOfPath) {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	if request.Method == http.MethodPut {
		h.writes.Add(1)
	}
	h.next.ServeHTTP(w, request)
}

// refuse makes the matching requests fail from now on, and no others. An empty method matches none.
func (r testRegistry) refuse(method, partOfPath string) {
	r.faults.refused.Store(&requestPattern{method: method, partOfPath: partOfPath})
}

// startRegistry starts a registry with an empty base image for amd64 and arm64, and points ko at that image.
func startRegistry(t *testing.T) testRegistry {
	t.Helper()
	faults := &faultyHandler{next: registry.New(registry.Logger(log.New(io.Discard, "", 0)))}
	server := startTLSServer(t, requireLogin(faults))
	r := testRegistry{address: server.Listener.Addr().String(), server: server, faults: faults}

	dir := t.TempDir()
	credentials := base64.StdEncoding.EncodeToString([]byte(publisher.Username + ":" + publisher.Password))
	dockerConfig := fmt.Appendf(nil, `{"auths": {%q: {"auth": %q}}}`, r.address, credentials)
	must.Succeed(t, os.WriteFile(filepath.Join(dir, "config.json"), dockerConfig, 0o600))
	r.login = "DOCKER_CONFIG=" + dir

	var index v1.ImageIndex = empty.Index
	for _, arch := range []string{"amd64", "arm64"} {
		config := &v1.ConfigFile{OS: "linux", Architecture: arch, RootFS: v1.RootFS{Type: "layers"}}
		image, err := mutate.ConfigFile(empty.Image, config)
		must.Succeed(t, err)
		index = mutate.AppendManifests(index,
			mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: config.Platform()}})
	}

	base := r.address + "/base:empty"
	must.Succeed(t, remote.WriteIndex(parseReference(t, base), index, r.transport(), remote.WithAuth(publisher)))
	t.Setenv("KO_DEFAULTBASEIMAGE", base)
	return r
}

// startTLSServer starts a server whose certificate the test's commands trust. All such servers have the same one.
func startTLSServer(t *testing.T, handler http.Handler) *httptest.Server {
	t.Helper()
	server := httptest.NewTLSServer(handler)
	t.Cleanup(server.Close)

	dir := t.TempDir()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	must.Succeed(t, os.WriteFile(filepath.Join(dir, "test.pem"), certificate, 0o600))
	t.Setenv("SSL_CERT_DIR", dir+":"+os.Getenv("SSL_CERT_DIR"))
	return server
}

func requireLogin(next *faultyHandler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		user, password, _ := request.BasicAuth()
		isPublisher := user == publisher.Username && password == publisher.Password
		isRead := request.Method == http.MethodGet || request.Method == http.MethodHead
		isPublic := isRead && !next.private.Load()
		if !isPublic && !isPublisher {
			w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, request)
	})
}

func (r testRegistry) transport() remote.Option {
	return remote.WithTransport(r.server.Client().Transport)
}

func parseReference(t *testing.T, image string) name.Reference {
	t.Helper()
	ref, err := name.ParseReference(image)
	must.Succeed(t, err)
	return ref
}

// serveInNodes also serves the registry on each node's loopback, because nodes have no route to the host. containerd
// accepts plain HTTP there.
func (r testRegistry) serveInNodes(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	server := &http.Server{Handler: r.server.Config.Handler, ReadHeaderTimeout: time.Minute}
	t.Cleanup(func() { _ = server.Close() })

	nodes, err := c.Status(t.Context())
	must.Succeed(t, err)
	for _, node := range nodes {
		var listener net.Listener
		done := make(chan error)
		go func() {
			// The thread stays locked, so it exits with the goroutine and is not reused in the wrong namespace.
			runtime.LockOSThread()
			err := enterNetwork(node.PID)
			if err == nil {
				listener, err = new(net.ListenConfig).Listen(t.Context(), "tcp", r.address)
			}
			done <- err
		}()

		must.Succeed(t, <-done)

		go func() { _ = server.Serve(listener) }()
	}
}

func enterNetwork(pid int) error {
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", pid))
	if err != nil {
		return err
	}
	defer namespace.Close()
	return unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET)
}
