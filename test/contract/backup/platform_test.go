//go:build integration

package backup

import (
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// throughProxy makes a bucket reachable only through an HTTP proxy. The one in front of Garage serves any host.
func throughProxy(service *task.S3) {
	service.Proxy = service.Endpoint
	service.Endpoint = "http://s3.invalid"
}

func TestProxyIsUsedOnlyForItsEndpoint(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	backups := g.bucket("backups")
	target := g.bucket("target")
	source.put("a", "content")
	source.Endpoint = g.S3
	throughProxy(&backups.S3)

	nightly := schedule{Destination: backups.asDestination(""), garage: source.asSource()}
	proxied := g.count(http.MethodGet, "/source/", func() { nightly.expectVerifiedBackup(t, 1) })
	expectEqual(t, "proxied requests for the source", proxied, 0)

	expectSuccess(t, copyTask(backups, target))
	expectEqual(t, "objects", target.keys(), backups.keys())
}

// The environment is what EKS gives the Pods of a ServiceAccount with a role. A stand-in for STS exchanges the token.
// It has the private CA of the destination, and is behind its proxy.
func TestPodIdentityReplacesKeys(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	backups := g.bucket("backups")
	target := g.bucket("target")
	source.put("a", "content")

	keys := backups.S3
	sts := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		expectEqual(t, "token", r.FormValue("WebIdentityToken"), "of-the-pod")
		fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
			<AccessKeyId>%s</AccessKeyId><SecretAccessKey>%s</SecretAccessKey><SessionToken>session</SessionToken>
			<Expiration>2200-01-01T00:00:00Z</Expiration>
			</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`,
			keys.AccessKeyID, keys.SecretAccessKey)
	}))
	t.Cleanup(sts.Close)

	token := filepath.Join(t.TempDir(), "token")
	must.Do(os.WriteFile(token, []byte("of-the-pod"), 0o600))

	var tunnels atomic.Int64
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodConnect {
			g.forwardTo(w, r)
			return
		}
		tunnels.Add(1)
		server := must.Get(net.Dial("tcp", sts.Listener.Addr().String()))
		defer server.Close()
		client, _, err := http.NewResponseController(w).Hijack()
		must.Do(err)
		defer client.Close()
		fmt.Fprint(client, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(client, server) }()
		_, _ = io.Copy(server, client)
	}))
	t.Cleanup(proxy.Close)

	backups.S3 = task.S3{Endpoint: keys.Endpoint, Region: keys.Region, PodIdentity: true, Proxy: proxy.URL}
	backups.CA = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: sts.Certificate().Raw})
	nightly := schedule{Destination: backups.asDestination(""), garage: source.asSource()}
	for _, work := range []task.Task{nightly.task(task.Backup, 1), copyTask(backups, target)} {
		job := command(t, work)
		job.Env = append(job.Env, "AWS_ROLE_ARN=arn:aws:iam::1:role/backup", "AWS_WEB_IDENTITY_TOKEN_FILE="+token,
			"AWS_REGION=eu-west-1", "AWS_ENDPOINT_URL_STS="+sts.URL, "AWS_EC2_METADATA_DISABLED=true")
		if output, err := job.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", work.Operation, err, output)
		}
	}

	expectEqual(t, "connections to STS through the proxy", tunnels.Load(), 2)
	expectEqual(t, "the backup has files", len(backups.keys()) > 0, true)
	expectEqual(t, "objects", target.keys(), backups.keys())
}
