package certificates

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/test/support/testca"
)

// issued returns a Secret from a new CA. All such CAs have one subject, as when cert-manager renews one.
func issued(t *testing.T) *corev1.Secret {
	t.Helper()
	ca, err := testca.New("ca", startTime.Add(-time.Hour), startTime.Add(year))
	if err != nil {
		t.Fatal(err)
	}
	data, err := ca.Issue(startTime.Add(-time.Hour), startTime.Add(100*time.Hour), "*."+testDomain)
	if err != nil {
		t.Fatal(err)
	}
	return secret("source", data)
}

// startedWith returns a snapshot with one server for each version of the copy.
func startedWith(versions ...*corev1.Secret) observe.Snapshot {
	var servers observe.Servers
	verdict := settled.Verdict{Servers: map[string]settled.ServerFacts{}}
	for i, version := range versions {
		verdict.Servers[fmt.Sprint("demo-", i)] = settled.ServerFacts{}
		servers = append(servers, observe.Server{Name: fmt.Sprint("demo-", i), Pod: &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{
				v1beta1.AnnotationRouteTrust: authoritiesOf(version), v1beta1.AnnotationRouteCertificate: routesDigest(version),
				v1beta1.AnnotationClientCertificate: clientCertificate(version).Digest,
			}},
			Spec: corev1.PodSpec{Volumes: []corev1.Volume{
				{VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "copy"}}},
			}},
		}})
	}

	cluster := &v1beta1.NatsCluster{Status: v1beta1.NatsClusterStatus{ObservedGeneration: 1}}
	return observe.Snapshot{Cluster: cluster, Servers: fact.Known(servers), Settled: verdict}
}

// The source changes between CAs at any time, including back, and servers restart in any order.
func TestRouteCAChangesNeverSplitTheServers(t *testing.T) {
	sources := []*corev1.Secret{issued(t), issued(t), issued(t)}
	rapid.Check(t, func(t *rapid.T) {
		source := sources[0]
		current := secret("copy", sources[0].Data)
		servers := []*corev1.Secret{current, current}
		advance := func(restart int) {
			data, _ := rotation{snap: startedWith(servers...), source: source, current: current, now: startTime}.routes()
			current = secret("copy", data)
			if restart < len(servers) {
				servers[restart] = current
			}

			for i, one := range servers {
				if len(anchorsOf(one, rootsOf(servers[1-i].Data[render.KeyCA]), startTime)) == 0 {
					t.Fatalf("the other server rejects server %d", i)
				}
			}
		}

		for _, event := range rapid.SliceOfN(rapid.IntRange(0, 8), 0, 16).Draw(t, "events") {
			if event >= 6 {
				source = sources[event-6]
			}
			advance(event % 3)
		}

		for i := range 8 {
			advance(i % 2)
		}
		if diff := cmp.Diff(source.Data, servers[0].Data); diff != "" {
			t.Fatal("the servers did not reach the source")
		}
	})
}

func TestExpiredRouteCertificateIsNotKept(t *testing.T) {
	current := secret("copy", issued(t).Data)
	source := issued(t)
	r := rotation{snap: startedWith(current), source: source, current: current, now: startTime.Add(101 * time.Hour)}
	if data, _ := r.routes(); !cmp.Equal(data[corev1.TLSCertKey], source.Data[corev1.TLSCertKey]) {
		t.Error("the expired certificate was kept")
	}
}

func TestGatewayCAChange(t *testing.T) {
	old := issued(t)
	next := issued(t)
	both := secret("source", files(next, append(old.Data[render.KeyCA], next.Data[render.KeyCA]...)))

	type stage struct {
		source  *corev1.Secret
		confirm string
		after   time.Duration
		// want is the Secret whose certificate is presented, cas the number of CAs, and advice the next confirmation.
		want   *corev1.Secret
		cas    int
		advice string
	}

	held := stage{source: next, want: old, cas: 2, advice: "=present:"}
	for name, stages := range map[string][]stage{
		"confirmed": {
			held, held,
			{source: next, confirm: "present:", want: next, cas: 2, advice: "=only:"},
			{source: next, want: next, cas: 2, advice: "=only:"},
			{source: next, confirm: "only:", want: next, cas: 1},
			{source: next, want: next, cas: 1},
		},
		"another CA's confirmation": {{source: next, confirm: "only:0", want: old, cas: 2, advice: "=present:"}},
		"about to expire":           {held, {source: next, after: 95 * time.Hour, want: next, cas: 2, advice: "=only:"}},
		"reverted":                  {held, {source: old, want: old, cas: 1}},
		"staged by the user":        {{source: both, want: next, cas: 2}, {source: next, want: next, cas: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			current := secret("copy", old.Data)
			for i, s := range stages {
				r := rotation{snap: startedWith(current), source: s.source, current: current, now: startTime.Add(s.after)}
				r.snap.Cluster.Annotations = map[string]string{v1beta1.AnnotationGatewayCA: s.confirm + authoritiesOf(next)}
				data, w := r.gateway()
				current = secret("copy", data)
				if !cmp.Equal(data[corev1.TLSCertKey], s.want.Data[corev1.TLSCertKey]) {
					t.Errorf("stage %d: data[corev1.TLSCertKey] = %q, want %q",
						i, data[corev1.TLSCertKey], s.want.Data[corev1.TLSCertKey])
				}
				if got := len(rootsOf(data[render.KeyCA])); got != s.cas {
					t.Errorf("stage %d: len(rootsOf(data[render.KeyCA])) = %v, want %v", i, got, s.cas)
				}
				if w.Blocks() != (s.advice != "") {
					t.Errorf("stage %d: w.Blocks() = %t, want %t; w = %+v", i, w.Blocks(), s.advice != "", w)
				}
				if w.Blocks() && !strings.HasSuffix(wait.Describe(w), s.advice+authoritiesOf(next)) {
					t.Errorf("stage %d: wait.Describe(w) = %q, want it to end with s.advice+authoritiesOf(next) when w.Blocks()",
						i, wait.Describe(w))
				}
			}
		})
	}
}

func TestPreviousClientCAIsKeptWhileInUse(t *testing.T) {
	old := issued(t)
	next := issued(t)
	for want, snap := range map[int]observe.Snapshot{2: startedWith(old, next), 1: startedWith(next, next)} {
		data, _ := rotation{snap: snap, source: next, current: old, now: startTime}.clientCAs()
		if got := len(rootsOf(data[render.KeyCA])); got != want {
			t.Errorf("%d CAs, want %d", got, want)
		}
	}
}

func TestCAChangeIsStagedForServersThatMountTheSource(t *testing.T) {
	current := secret("copy", issued(t).Data)
	source := issued(t)
	r := rotation{snap: startedWith(current), source: source, current: current, now: startTime}
	pod := r.snap.Known()[0].Pod
	pod.Annotations = nil

	pod.Spec.Volumes[0].Secret.SecretName = source.Name
	if data, _ := r.routes(); !cmp.Equal(data[corev1.TLSCertKey], current.Data[corev1.TLSCertKey]) {
		t.Error("the next server would start with a certificate that the others reject")
	}
}

func TestCAChangeEndsBeforeTheOldCAExpires(t *testing.T) {
	end := startTime.Add(100 * time.Hour)
	ca, err := testca.New("ca", startTime.Add(-time.Hour), end)
	if err != nil {
		t.Fatal(err)
	}
	old, err := ca.Issue(startTime.Add(-time.Hour), startTime.Add(year), "*."+testDomain)
	if err != nil {
		t.Fatal(err)
	}
	current := secret("copy", old)
	r := rotation{snap: startedWith(current), source: issued(t), current: current, now: startTime}

	for _, decide := range []func() (map[string][]byte, wait.Wait){r.routes, r.gateway} {
		if _, w := decide(); !strings.Contains(wait.Describe(w), end.UTC().Format(time.DateOnly)) {
			t.Errorf("wrong date: %s", wait.Describe(w))
		}
	}

	r.now = end.Add(-time.Hour)
	if data, _ := r.gateway(); !cmp.Equal(data[corev1.TLSCertKey], r.source.Data[corev1.TLSCertKey]) {
		t.Error("the gateway keeps a certificate whose CA is about to expire")
	}
}
