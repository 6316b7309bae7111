//go:build integration

package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	gocmp "github.com/google/go-cmp/cmp"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/backup/agent"
	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/login"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/process"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

// taskVariable makes the test binary act as the agent. It has the first argument.
const taskVariable = "HOLDFAST_TEST_BACKUP_TASK"

func TestMain(m *testing.M) {
	if file := os.Getenv(taskVariable); file != "" {
		code := agent.Main(append([]string{file}, os.Args[1:]...))
		status, _ := os.ReadFile("/proc/self/status") // for the peak of memory
		os.Stdout.Write(status)
		os.Exit(code)
	}
	os.Exit(m.Run())
}

func random(size int) []byte {
	data := make([]byte, size)
	rand.Read(data)
	return data
}

// nextMonth, added to the number of a run, moves it to the following month. A stream's periodic full copy is then due.
const nextMonth = 1_000_000

func runName(i int) string { return fmt.Sprintf("2100%02d01T%06dZ-test", 1+i/nextMonth, i%nextMonth) }

// attempt runs a task in this process, and returns the result that the controller would read.
func attempt(tb testing.TB, t task.Task) task.Result {
	tb.Helper()
	return attemptIn(tb.Context(), tb, t)
}

func attemptIn(ctx context.Context, tb testing.TB, t task.Task) task.Result {
	tb.Helper()
	var out bytes.Buffer
	t.ScratchDir = tb.TempDir()
	err := agent.Run(ctx, t, &out)

	result := must.Get(task.Read(&out)).Result
	if result == nil {
		tb.Fatalf("result = nil, want a value; t.Operation = %s", t.Operation)
	}
	if failed := err != nil; failed != (result.Failure != nil) {
		tb.Fatalf("err = %v, want an error: %t; t.Operation = %s", err, result.Failure != nil, t.Operation)
	}
	return *result
}

func expectSuccess(tb testing.TB, t task.Task) task.Result {
	tb.Helper()
	result := attempt(tb, t)
	if result.Failure != nil {
		tb.Fatalf("%s of %s failed: %+v", t.Operation, t.Run, *result.Failure)
	}
	return result
}

// expectFailure gives up an outage sooner than a Job does, because the faults of its callers last.
func expectFailure(tb testing.TB, t task.Task, reason task.Reason, message string) task.Result {
	tb.Helper()
	result := attemptIn(failure.WithPatience(tb.Context(), 0), tb, t)
	f := result.Failure
	if f == nil {
		tb.Fatalf("%s of %s: f = nil, want a value", t.Operation, t.Run)
	}
	if f.Reason != reason {
		tb.Fatalf("%s of %s: f.Reason = %q, want %q", t.Operation, t.Run, f.Reason, reason)
	}
	if !strings.Contains(f.Message, message) {
		tb.Fatalf("%s of %s: f.Message = %q, want it to contain %q", t.Operation, t.Run, f.Message, message)
	}

	return result
}

// command returns a process that runs the task as a Job would.
func command(tb testing.TB, t task.Task) *exec.Cmd {
	tb.Helper()
	t.ScratchDir = tb.TempDir()
	file := filepath.Join(tb.TempDir(), "task")
	must.Do(os.WriteFile(file, must.Get(task.Encode(t)), 0o600))
	cmd := exec.CommandContext(tb.Context(), must.Get(os.Executable()))
	cmd.Env = []string{taskVariable + "=" + file}
	cmd.SysProcAttr = process.DieWithParent()
	return cmd
}

// A schedule builds the tasks for one destination.
type schedule struct {
	task.Destination
	nats   []task.NATS
	garage []task.Garage
	// retention is what a backup is told about the rules.
	retention task.Retention
}

// onlyNewest is the retention with which a stream needs no second chain, so that its second run is an increment.
var onlyNewest = task.Retention{KeepLast: 1}

func directory(tb testing.TB, password string) task.Destination {
	tb.Helper()
	return task.Destination{Directory: tb.TempDir(), Path: "shop/nightly", Password: password}
}

func (s schedule) task(operation task.Operation, run int) task.Task {
	t := task.Task{Operation: operation, Destination: s.Destination, SamplePercent: 100, RestoreID: rand.Text()}
	if run > 0 {
		t.Run = runName(run)
	}
	if operation == task.Backup {
		t.NATS = s.nats
		t.Garage = s.garage
		t.Retention = s.retention
	}
	return t
}

func (s schedule) expectVerifiedBackup(tb testing.TB, run int) task.Result {
	tb.Helper()
	expectSuccess(tb, s.task(task.Backup, run))
	return expectSuccess(tb, s.task(task.Verify, run))
}

// runs returns the names of the runs, with "?" after those that are not verified.
func (s schedule) runs(tb testing.TB) (names []string) {
	tb.Helper()
	for _, run := range expectSuccess(tb, s.task(task.Inspect, 0)).Runs {
		names = append(names, run.Name+map[bool]string{false: "?"}[run.Verified])
	}
	return names
}

func (s schedule) restoreBucket(run int, into *bucket) task.Task {
	t := s.task(task.Restore, run)
	t.Garage = []task.Garage{{Source: "main", S3: into.S3, Buckets: []task.Target{{Name: "source", As: into.name}}}}
	return t
}

// restoreStreams restores streams, given as "NAME" or "NAME>NEW".
func (s schedule) restoreStreams(run int, into *account, names ...string) task.Task {
	t := s.task(task.Restore, run)
	t.NATS = []task.NATS{{Source: "app", Connection: into.Connection}}

	for _, name := range names {
		from, to, renamed := strings.Cut(name, ">")
		if !renamed {
			to = from
		}
		t.NATS[0].Streams = append(t.NATS[0].Streams, task.Target{Name: from, As: to})
	}
	return t
}

// A garage is a server behind a proxy, through which a test observes and disturbs the agent's requests.
type garage struct {
	*realgarage.Server
	proxy string
	// forwardTo passes a request on to the server.
	forwardTo http.HandlerFunc
	// intercept, if set, handles each request of the agent. It calls forward to pass the request on.
	intercept atomic.Pointer[func(w http.ResponseWriter, r *http.Request, forward func())]
}

func startGarage(tb testing.TB) *garage {
	tb.Helper()
	return startGarageWith(tb, nil)
}

func startGarageWith(tb testing.TB, settings map[string]any) *garage {
	tb.Helper()
	return behindProxy(tb, realgarage.StartSingle(tb, must.Get(realgarage.Default()), settings))
}

func behindProxy(tb testing.TB, server *realgarage.Server) *garage {
	tb.Helper()
	g := &garage{Server: server}
	reverse := &httputil.ReverseProxy{ErrorLog: log.New(io.Discard, "", 0), Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(must.Get(url.Parse(g.S3)))
		r.Out.Host = r.In.Host // it is signed
	}}

	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if intercept := g.intercept.Load(); intercept != nil {
			(*intercept)(w, r, func() { reverse.ServeHTTP(w, r) })
		} else {
			reverse.ServeHTTP(w, r)
		}
	}))
	tb.Cleanup(proxy.Close)

	g.proxy = proxy.URL
	g.forwardTo = reverse.ServeHTTP
	return g
}

// during runs action while intercept handles the agent's requests.
func (g *garage) during(intercept func(w http.ResponseWriter, r *http.Request, forward func()), action func()) {
	g.intercept.Store(&intercept)
	defer g.intercept.Store(nil)
	action()
}

// count returns the number of requests with a method for objects below a path.
func (g *garage) count(method, below string, action func()) int {
	var count atomic.Int64
	g.during(func(_ http.ResponseWriter, r *http.Request, forward func()) {
		if r.Method == method && strings.HasPrefix(r.URL.Path, below) && r.URL.Path != below {
			count.Add(1)
		}
		forward()
	}, action)
	return int(count.Load())
}

func (g *garage) admin(method, path, body string) (response map[string]any) {
	request := must.Get(http.NewRequest(method, g.Admin+"/v2/"+path, strings.NewReader(body)))
	request.Header.Set("Authorization", "Bearer "+realgarage.Token)
	reply, err := http.DefaultClient.Do(request)
	must.Do(err)
	defer reply.Body.Close()
	must.Do(json.NewDecoder(reply.Body).Decode(&response))
	return response
}

// A bucket has the agent's access through the proxy, and the test's own direct client.
type bucket struct {
	task.S3
	name   string
	client *s3.Client
}

func (g *garage) bucket(name string) *bucket {
	return g.open(must.Get(realgarage.NewBucket(context.Background(), g.Server, name)))
}

func (g *garage) open(b realgarage.Bucket) *bucket {
	return &bucket{
		name: b.Name,
		S3:   task.S3{Endpoint: g.proxy, Region: realgarage.Region, AccessKeyID: b.AccessKey, SecretAccessKey: b.SecretKey},
		client: s3.New(s3.Options{
			BaseEndpoint: &g.S3, Region: realgarage.Region, UsePathStyle: true,
			Credentials: credentials.NewStaticCredentialsProvider(b.AccessKey, b.SecretKey, ""),
		}),
	}
}

func (b *bucket) asSource() []task.Garage {
	return []task.Garage{{Source: "main", S3: b.S3, Buckets: []task.Target{{Name: b.name, Settings: []byte(`{"a":1}`)}}}}
}

func (b *bucket) asDestination(password string) task.Destination {
	return task.Destination{S3: new(b.S3), Bucket: b.name, Path: "shop/nightly", Password: password}
}

func (b *bucket) put(key, content string) {
	b.putWith(s3.PutObjectInput{Key: &key, Body: strings.NewReader(content), ContentType: new("text/plain")})
}

func (b *bucket) putWith(input s3.PutObjectInput) {
	input.Bucket = &b.name
	must.Get(b.client.PutObject(context.Background(), &input))
}

func (b *bucket) remove(key string) {
	must.Get(b.client.DeleteObject(context.Background(), &s3.DeleteObjectInput{Bucket: &b.name, Key: &key}))
}

func (b *bucket) keys() (keys []string) {
	pages := s3.NewListObjectsV2Paginator(b.client, &s3.ListObjectsV2Input{Bucket: &b.name, EncodingType: "url"})
	for pages.HasMorePages() {
		for _, listed := range must.Get(pages.NextPage(context.Background())).Contents {
			keys = append(keys, must.Get(url.QueryUnescape(*listed.Key)))
		}
	}
	return keys
}

// An object has the content, or its hash if it is long, and the headers.
type object struct{ Content, Headers string }

func (b *bucket) contents() map[string]object {
	all := map[string]object{}
	for _, key := range b.keys() {
		out := must.Get(b.client.GetObject(context.Background(), &s3.GetObjectInput{Bucket: &b.name, Key: &key}))
		delete(out.Metadata, "holdfast-source-etag") // a copy adds it to an object in parts
		all[key] = object{abridge(must.Get(io.ReadAll(out.Body))), fmt.Sprint(
			aws.ToString(out.ContentType), aws.ToString(out.ContentEncoding), aws.ToString(out.CacheControl), out.Metadata)}
		out.Body.Close()
	}
	return all
}

func abridge(data []byte) string {
	if len(data) > 64 {
		return fmt.Sprintf("%x", sha256.Sum256(data))
	}
	return string(data)
}

// An account has the agent's connection settings, and the test's own client.
type account struct {
	task.Connection
	jetstream.JetStream
	servers []*realnats.Server
}

// startNATS starts a server or a cluster, and returns three accounts. The program defaults to the newest server.
func startNATS(tb testing.TB, program string, size int) (accounts []*account) {
	tb.Helper()
	return startNATSWith(tb, program, size, nil)
}

// flushing has the JetStream settings that a NatsCluster has by default.
var flushing = map[string]any{"sync_interval": "always"}

func startNATSWith(tb testing.TB, program string, size int, jetStream map[string]any) (accounts []*account) {
	tb.Helper()
	servers := must.Get(realnats.New(cmp.Or(program, must.Get(realnats.Program())), tb.TempDir(), size, 0))
	var monitors []string
	for _, server := range servers {
		delete(server.Config, "server_metadata") // which older servers refuse
		maps.Copy(server.Config["jetstream"].(map[string]any), jetStream)
		must.Do(server.Write(server.Config))
		must.Do(server.Start())
		tb.Cleanup(func() { must.Do(server.Kill()) })
		monitors = append(monitors, server.URL)
	}

	eventually := func(condition any) gomega.AsyncAssertion {
		return gomega.NewWithT(tb).Eventually(condition, time.Minute, 20*time.Millisecond)
	}
	if size > 1 {
		eventually(func() bool { return realnats.Meshed(tb.Context(), monitors...) }).Should(gomega.BeTrue())
	}

	for _, name := range realnats.Accounts {
		var conn *nats.Conn
		eventually(func() (err error) {
			conn, err = nats.Connect(servers[0].Client, nats.UserInfo(name, name),
				nats.ReconnectWait(100*time.Millisecond), nats.MaxReconnects(-1))
			return err
		}).Should(gomega.Succeed())
		tb.Cleanup(conn.Close)

		accounts = append(accounts, &account{
			Connection: task.Connection{
				Settings: login.Settings{Servers: []string{servers[0].Client}, Username: name, Password: name},
			},
			JetStream: must.Get(
				jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute), jetstream.WithPublishAsyncMaxPending(1<<16)),
			),
			servers: servers,
		})
	}
	return accounts
}

func (a *account) asSource() []task.NATS {
	return []task.NATS{{Source: "app", Connection: a.Connection}}
}

// publish writes count messages, and waits until the server has stored them.
func (a *account) publish(count int, message func(i int) (subject string, data []byte)) {
	for first := 0; first < count; first += 1000 {
		var acks []jetstream.PubAckFuture
		for i := first; i < min(first+1000, count); i++ {
			acks = append(acks, must.Get(a.PublishAsync(message(i))))
		}

		for _, ack := range acks {
			select {
			case <-ack.Ok():
			case err := <-ack.Err():
				panic(err)
			case <-time.After(time.Minute):
				panic("a message was not acknowledged")
			}
		}
	}
}

func (a *account) info(stream string) *jetstream.StreamInfo {
	return must.Get(a.Stream(context.Background(), stream)).CachedInfo()
}

// messages describes each message of a small stream.
func (a *account) messages(name string) (all []string) {
	stream := must.Get(a.Stream(context.Background(), name))
	for sequence := range stream.CachedInfo().State.LastSeq {
		m, err := stream.GetMsg(context.Background(), sequence+1)
		if !errors.Is(err, jetstream.ErrMsgNotFound) {
			must.Do(err)
			all = append(all, fmt.Sprint(m.Sequence, m.Subject, m.Time.UnixNano(), m.Header.Get("Order"), abridge(m.Data)))
		}
	}
	return all
}

const (
	towardsServer = true
	towardsClient = false
)

// pausing returns the account behind a relay that calls pause once, when some bytes have passed towards the server
// (upstream) or from it.
func (a *account) pausing(tb testing.TB, upstream bool, after int64, pause func()) *account {
	tb.Helper()
	listener := must.Get(net.Listen("tcp", "127.0.0.1:0"))
	tb.Cleanup(func() { listener.Close() })

	var once sync.Once
	relay := func(to, from net.Conn, pauses bool) {
		defer to.Close()
		if _, err := io.CopyN(to, from, after); err == nil && pauses {
			once.Do(pause)
		}
		_, _ = io.Copy(to, from)
	}

	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			server := must.Get(net.Dial("tcp", must.Get(url.Parse(a.Servers[0])).Host))
			go relay(server, client, upstream)
			go relay(client, server, !upstream)
		}
	}()

	relayed := *a
	relayed.Servers = []string{"nats://" + listener.Addr().String()}
	return &relayed
}

func expectEqual[T any](tb testing.TB, what string, got, want T) {
	tb.Helper()
	if diff := gocmp.Diff(want, got); diff != "" {
		tb.Fatalf("%s (-want +got):\n%s", what, diff)
	}
}

func (b *bucket) get(key string) []byte {
	out := must.Get(b.client.GetObject(context.Background(), &s3.GetObjectInput{Bucket: &b.name, Key: &key}))
	defer out.Body.Close()
	return must.Get(io.ReadAll(out.Body))
}
