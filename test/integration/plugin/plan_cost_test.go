//go:build integration

package plugin

import (
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// An estate is a namespace with many resources. Its directory has them in all.yaml, and as many adoptions as there are
// resources of each kind in adoptions.yaml.
type estate struct {
	*fixture
	requests env.Requests
	// shell reaches the API server through a proxy that counts the requests.
	shell func(command string) result
	dir   string
}

var estateFiles = []string{"all", "adoptions"}

func newEstate(f *fixture, size int, withGarage bool) *estate {
	e := &estate{fixture: f, dir: f.TempDir()}
	e.shell = f.newShell(e.dir, e.startProxy())
	js := f.connectToExternalNATS()

	const demo = "connectionRef: {name: demo}"
	all := numbered(size, "NatsStream", "s", demo) + numbered(size, "NatsConsumer", "c", "streamRef: {name: s#}") +
		numbered(size, "NatsKeyValue", "kv", demo) + numbered(size, "NatsObjectStore", "o", demo)
	ready := []string{"NatsStream", "NatsConsumer", "NatsKeyValue", "NatsObjectStore"}
	each := size / 3
	var adoptions string
	if withGarage {
		const garage = "clusterRef: {name: garage}"
		all += f.startGarage(1, 1) + numbered(size, "GarageBucket", "bucket", garage) +
			numbered(size, "GarageKey", "key", garage)
		ready = append(ready, "GarageBucket", "GarageKey")
		each = size / 4
		for i := range each {
			name := fmt.Sprint("found", i)
			bucket, err := f.admin().CreateBucket(f.Context(), name)
			f.Must(err)
			adoptions += manifest("GarageBucket", name, fmt.Sprintf("%s, bucketId: %q", garage, bucket.ID))
		}
	}

	for i := range each {
		name := fmt.Sprint("found", i)
		f.ok(js.CreateStream(f.Context(), jetstream.StreamConfig{Name: name}))
		f.ok(js.CreateConsumer(f.Context(), name, jetstream.ConsumerConfig{Durable: name}))
		f.ok(js.CreateKeyValue(f.Context(), jetstream.KeyValueConfig{Bucket: name}))
	}
	const adopt = demo + ", adoptionPolicy: Adopt"
	adoptions += numbered(each, "NatsStream", "found", adopt) + numbered(each, "NatsKeyValue", "found", adopt) +
		numbered(each, "NatsConsumer", "found", adopt+", stream: found#")

	f.Must(os.WriteFile(filepath.Join(e.dir, "all.yaml"), []byte(all), 0o600))
	f.Must(os.WriteFile(filepath.Join(e.dir, "adoptions.yaml"), []byte(adoptions), 0o600))
	f.Expect(e.shell("kubectl apply -f all.yaml").String()).To(exitWith(0))
	for _, kind := range ready {
		f.await("status", 0, fmt.Sprintf("%s %d/%[2]d", kind, size))
	}
	return e
}

// startProxy returns the kubeconfig for a proxy that counts the requests of the fixture's user.
func (e *estate) startProxy() string {
	config, err := clientcmd.BuildConfigFromFlags("", e.kubeconfig)
	e.Must(err)
	config.NextProtos = []string{"http/1.1"} // port forwarding upgrades its connection
	transport, err := rest.TransportFor(config)
	e.Must(err)
	target, err := url.Parse(config.Host)
	e.Must(err)

	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport = e.requests.Through(transport)
	server := httptest.NewServer(proxy)
	e.Cleanup(server.Close)
	return env.Kubeconfig(e.TB, &rest.Config{Host: server.URL}, e.Namespace)
}

// A cost is what one command needs.
type cost struct {
	requests map[env.Request]int
	total    int
	elapsed  time.Duration
}

func (e *estate) measure(command string) cost {
	e.requests.Take()
	start := time.Now()
	r := e.shell(command)
	c := cost{elapsed: time.Since(start), requests: e.requests.Take()}
	e.Expect(r.String()).To(exitWith(0))
	for _, count := range c.requests {
		c.total += count
	}
	return c
}

func (e *estate) compare(file string) (plan, dryRun cost) {
	input := " -f " + file + ".yaml"
	plan = e.measure("kubectl holdfast plan" + input)
	dryRun = e.measure("kubectl apply --dry-run=server" + input)
	return plan, dryRun
}

func (e *estate) expectFewRequests() {
	for _, file := range estateFiles {
		plan, dryRun := e.compare(file)
		e.Logf("%s: plan made %d requests in %s, and kubectl %d in %s: %v", file, plan.total, plan.elapsed, dryRun.total,
			dryRun.elapsed, plan.requests)
		e.Expect(plan.total).To(gomega.BeNumerically("<=", dryRun.total*3/2))
		for request, count := range plan.requests {
			if request.Verb == "list" {
				e.Expect(count).To(gomega.BeNumerically("<=", 10), "%v is repeated for each object", request)
			}
		}
	}
}

func TestPlanNeedsNoMoreRequestsThanADryRun(t *testing.T) {
	tier.Exhaustive(t)
	newEstate(newFixture(t), 36, false /* withGarage */).expectFewRequests()
}

func TestPlanOfALargeNamespaceNeedsNoMoreRequestsThanADryRun(t *testing.T) {
	tier.FullOnly(t)
	newEstate(newFixture(t), 300, true /* withGarage */).expectFewRequests()
}

// BenchmarkPlan reports the time and the requests of plan as multiples of those of kubectl apply --dry-run=server.
func BenchmarkPlan(b *testing.B) {
	e := newEstate(newSerialFixture(b), 300, true /* withGarage */)
	for _, file := range estateFiles {
		b.Run(file, func(b *testing.B) {
			var plan, dryRun cost
			var planTime, dryRunTime time.Duration
			for b.Loop() {
				plan, dryRun = e.compare(file)
				planTime += plan.elapsed
				dryRunTime += dryRun.elapsed
			}
			b.ReportMetric(planTime.Seconds()/float64(b.N), "plan-s")
			b.ReportMetric(dryRunTime.Seconds()/float64(b.N), "kubectl-s")
			b.ReportMetric(planTime.Seconds()/dryRunTime.Seconds(), "time/kubectl")
			b.ReportMetric(float64(plan.total)/float64(dryRun.total), "requests/kubectl")
		})
	}
}
