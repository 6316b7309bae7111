//go:build integration

package backup

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/internal/backup/agent"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// withOutage returns the address of a proxy whose outage begins with the request of that number. That request reaches
// Garage, but its reply is lost. The others get the errors of an outage in turn.
func (g *garage) withOutage(tb testing.TB, first int64, length time.Duration, requests *atomic.Int64) string {
	tb.Helper()
	var end atomic.Pointer[time.Time]
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		number := requests.Add(1)
		until := end.Load()
		switch {
		case number == first:
			end.Store(new(time.Now().Add(length)))
			g.forwardTo(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		case until == nil || time.Now().After(*until):
			g.forwardTo(w, r)
		case number%3 == 0:
			panic(http.ErrAbortHandler)
		case number%3 == 1 && r.Method != http.MethodHead:
			refuse(w, http.StatusBadRequest, "RequestTimeout")
		default:
			refuse(w, http.StatusServiceUnavailable, "ServiceUnavailable")
		}
	}))
	tb.Cleanup(proxy.Close)
	return proxy.URL
}

// at returns the bucket behind another address.
func (b *bucket) at(endpoint string) *bucket {
	moved := *b
	moved.Endpoint = endpoint
	return &moved
}

// expectToOutlast runs an operation once without an outage, and then with one at each of its requests, all at once.
// prepare returns the task for an endpoint and a new name, and a check of its effect.
func expectToOutlast(
	t *testing.T, g *garage, length time.Duration, prepare func(endpoint, name string) (task.Task, func()),
) {
	t.Helper()
	var requests atomic.Int64
	undisturbed, _ := prepare(g.withOutage(t, 0, length, &requests), "undisturbed")
	expectSuccess(t, undisturbed)

	var jobs sync.WaitGroup
	var checks []func()
	for first := range requests.Load() {
		work, check := prepare(g.withOutage(t, first+1, length, &atomic.Int64{}), fmt.Sprint("at-", first+1))
		work.ScratchDir = t.TempDir()
		checks = append(checks, check)
		jobs.Go(func() {
			if err := agent.Run(t.Context(), work, io.Discard); err != nil {
				t.Errorf("%s with an outage from request %d: err = %v, want nil", work.Operation, first+1, err)
			}
		})
	}
	jobs.Wait()
	for _, check := range checks {
		check()
	}
}

func expectEveryOperationToOutlast(t *testing.T, length time.Duration) {
	t.Helper()
	g := startGarage(t)
	backups := g.bucket("backups")
	s, source := backUpKeys(t, g, backups.asDestination(""), "key")
	want := source.contents()
	scheduleAt := func(endpoint, folder string) schedule {
		moved := schedule{Destination: backups.at(endpoint).asDestination(""), garage: source.at(endpoint).asSource()}
		moved.S3.Region = "" // the outage can hit the search for it
		moved.Path = folder
		return moved
	}
	intoNewBucket := func(prefix string, newTask func(endpoint string, target *bucket) task.Task) func(*testing.T) {
		return func(t *testing.T) {
			t.Helper()
			expectToOutlast(t, g, length, func(endpoint, name string) (task.Task, func()) {
				target := g.bucket(prefix + name).at(endpoint)
				return newTask(endpoint, target), func() { expectEqual(t, "objects "+name, target.contents(), want) }
			})
		}
	}

	var operations sync.WaitGroup
	defer operations.Wait()
	for name, test := range map[string]func(*testing.T){
		"backup": func(t *testing.T) {
			t.Helper()
			expectToOutlast(t, g, length, func(endpoint, name string) (task.Task, func()) {
				verify := scheduleAt(g.S3, "backup/"+name).task(task.Verify, 1)
				return scheduleAt(endpoint, "backup/"+name).task(task.Backup, 1), func() { expectSuccess(t, verify) }
			})
		},
		"verify": func(t *testing.T) {
			t.Helper()
			expectToOutlast(t, g, length, func(endpoint, name string) (task.Task, func()) {
				direct := scheduleAt(g.S3, "verify/"+name)
				expectSuccess(t, direct.task(task.Backup, 1))
				return scheduleAt(endpoint, direct.Path).task(task.Verify, 1),
					func() { expectEqual(t, "verified runs "+name, direct.runs(t), []string{runName(1)}) }
			})
		},
		"restore": intoNewBucket("restore-", func(endpoint string, target *bucket) task.Task {
			return scheduleAt(endpoint, s.Path).restoreBucket(1, target)
		}),
		"copy": intoNewBucket("copy-", func(endpoint string, target *bucket) task.Task {
			return copyTask(source.at(endpoint), target)
		}),
	} {
		operations.Go(func() { t.Run(name, test) })
	}
}

func TestOperationsOutlastAShortOutageAtEachRequest(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	expectEveryOperationToOutlast(t, time.Second)
}

func TestOperationsOutlastAnOutageOfAMinuteAtEachRequest(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	expectEveryOperationToOutlast(t, time.Minute)
}

func TestBackupWaitsAMinuteForNATS(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	source := startNATS(t, "", 1)[0]
	source.fill(jetstream.StreamConfig{Name: "ORDERS"}, 3)
	s := schedule{Destination: directory(t, ""), nats: source.asSource()}
	must.Do(source.servers[0].Kill())
	restart := time.AfterFunc(time.Minute, func() { must.Do(source.servers[0].Start()) })
	defer restart.Stop()

	expectEqual(t, "messages", s.expectVerifiedBackup(t, 1).Items[0].Entries, 3)
}

func TestBackupOutlastsALostReplyToTheCompletionOfAnUpload(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	source.put("video", string(random(6<<20)))
	s := schedule{Destination: g.bucket("backups").asDestination(""), garage: source.asSource()}

	var isLost atomic.Bool
	g.during(func(_ http.ResponseWriter, r *http.Request, forward func()) {
		if r.Method == http.MethodPost && r.URL.Query().Has("uploadId") && isLost.CompareAndSwap(false, true) {
			g.forwardTo(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		forward()
	}, func() { s.expectVerifiedBackup(t, 1) })

	expectEqual(t, "a reply was lost", isLost.Load(), true)
}

// An issuer stands in for STS. Its session tokens are rising numbers.
type issuer struct {
	issued atomic.Int64
	env    []string
}

func startIssuer(t *testing.T, keys task.S3, lifetime time.Duration) *issuer {
	t.Helper()
	i := &issuer{}
	sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
			<AccessKeyId>%s</AccessKeyId><SecretAccessKey>%s</SecretAccessKey><SessionToken>%d</SessionToken>
			<Expiration>%s</Expiration>
			</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`,
			keys.AccessKeyID, keys.SecretAccessKey, i.issued.Add(1), time.Now().Add(lifetime).UTC().Format(time.RFC3339))
	}))
	t.Cleanup(sts.Close)

	token := filepath.Join(t.TempDir(), "token")
	must.Do(os.WriteFile(token, []byte("of-the-pod"), 0o600))
	i.env = []string{
		"AWS_ROLE_ARN=arn:aws:iam::1:role/backup", "AWS_WEB_IDENTITY_TOKEN_FILE=" + token, "AWS_REGION=eu-west-1",
		"AWS_ENDPOINT_URL_STS=" + sts.URL, "AWS_EC2_METADATA_DISABLED=true",
	}
	return i
}

func (i *issuer) expectSuccess(t *testing.T, work task.Task) {
	t.Helper()
	job := command(t, work)
	job.Env = append(job.Env, i.env...)
	if output, err := job.CombinedOutput(); err != nil {
		t.Fatalf("%s: err = %v, want nil; output = %s", work.Operation, err, bytes.TrimSpace(output))
	}
}

func TestOperationsOutlastTheExpiryOfTheirCredentials(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	backups := g.bucket("backups")
	restored := g.bucket("restored")
	copied := g.bucket("copied")
	source.put("a", "content")
	keys := backups.S3
	backups.S3 = task.S3{Endpoint: keys.Endpoint, Region: keys.Region, PodIdentity: true}
	s := schedule{Destination: backups.asDestination(""), garage: source.asSource()}

	t.Log("The service's clock is ahead, so it refuses credentials that the Job takes for valid.")
	sts := startIssuer(t, keys, time.Hour)
	const requestsPerToken = 7
	var requests, expired atomic.Int64
	g.during(func(w http.ResponseWriter, r *http.Request, forward func()) {
		token, _ := strconv.ParseInt(r.Header.Get("X-Amz-Security-Token"), 10, 64)
		if token > expired.Load() && requests.Add(1)%requestsPerToken == 0 {
			expired.Store(token)
		}
		if token > 0 && token <= expired.Load() {
			refuse(w, http.StatusBadRequest, "ExpiredToken")
		} else {
			forward()
		}
	}, func() {
		for _, work := range []task.Task{s.task(task.Backup, 1), s.restoreBucket(1, restored), copyTask(backups, copied)} {
			sts.expectSuccess(t, work)
		}
	})
	expectEqual(t, "credentials have expired", expired.Load() > 0, true)
	expectEqual(t, "restored objects", restored.contents(), source.contents())
	expectEqual(t, "copied objects", copied.keys(), backups.keys())

	t.Log("Credentials that are about to expire are renewed before a request is refused.")
	sts = startIssuer(t, keys, time.Minute)
	sts.expectSuccess(t, s.task(task.Verify, 1))
	expectEqual(t, "credentials were renewed", sts.issued.Load() > 1, true)
}
