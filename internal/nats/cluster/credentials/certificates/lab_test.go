package certificates

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

const (
	testUID    = types.UID("7f0c")
	caName     = "demo-routes-ca"
	tlsName    = "demo-routes-tls"
	testDomain = "demo-headless.messaging.svc"
)

var startTime = time.Date(2026, 11, 29, 12, 0, 0, 0, time.UTC)

// fataler is implemented by testing.T and rapid.T.
type fataler interface {
	Helper()
	Fatalf(format string, args ...any)
	Errorf(format string, args ...any)
}

// lab simulates three servers and the two Secrets in memory.
type lab struct {
	fataler
	now     time.Time
	ca, tls *corev1.Secret
	servers []simulated
	unknown string // why the servers are not known
	edited  bool   // a user wrote the certificate
}

// simulated is a server's Pod and the certificate that it loaded at startup.
type simulated struct {
	exists, started bool
	mounts          string // the Secret's name
	digest          string // as annotated
	given           string // certificate digest on its ConfigMap, if any
	trusts          string // CA digest on its ConfigMap
	has             bundle // as read
}

func newLab(t fataler) *lab {
	return &lab{fataler: t, now: startTime, servers: make([]simulated, 3)}
}

func (l *lab) input() Input {
	var servers observe.Servers
	for i, s := range l.servers {
		server := observe.Server{Name: fmt.Sprintf("demo-%d", i), Ordinal: i}
		if s.exists {
			server.Pod = &corev1.Pod{
				ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{v1beta1.AnnotationRouteCertificate: s.digest}},
				Spec: corev1.PodSpec{Volumes: []corev1.Volume{
					{Name: "pid"},
					{Name: "routes-tls", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: s.mounts}}},
				}},
				Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{
					{Name: "exporter", Started: new(true)}, {Name: observe.Container, Started: new(s.started)},
				}},
			}
		}

		if s.given != "" {
			server.ConfigMap = &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{
				Annotations: map[string]string{
					v1beta1.AnnotationRouteCertificate: s.given, v1beta1.AnnotationRouteAuthorities: s.trusts,
				},
			}}
		}

		servers = append(servers, server)
	}

	known := fact.Known(servers)
	if l.unknown != "" {
		known = fact.Unknown[observe.Servers](l.unknown)
	}

	return Input{
		Cluster: "demo", Replicas: 3, RouteDomain: testDomain,
		Owns: func(secret *corev1.Secret) bool {
			return metav1.IsControlledBy(secret, &metav1.ObjectMeta{UID: testUID})
		},
		SelfSigned: &SelfSigned{
			CA:      Reference{Name: caName, Secret: fact.Known(l.ca)},
			TLS:     Reference{Name: tlsName, Secret: fact.Known(l.tls)},
			Servers: known, Edited: l.edited,
		},
	}
}

// secret returns a Secret controlled by the NatsCluster.
func secret(name string, data map[string][]byte) *corev1.Secret {
	return &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{
			Name: name, OwnerReferences: []metav1.OwnerReference{{UID: testUID, Controller: new(true)}},
		},
		Data: data,
	}
}

// step calls Decide once and applies the action.
func (l *lab) step() Plan {
	l.Helper()
	in := l.input()
	plan := Decide(in, l.now)
	if plan.Action == nil {
		return plan
	}

	name, data, err := in.data(*plan.Action, l.now)
	if err != nil {
		l.Fatalf("%s: err = %v, want nil", plan.Action.Kind, err)
	}

	switch name {
	case caName:
		l.ca = secret(name, data)
	case tlsName:
		l.tls = secret(name, data)
		l.edited = false
	default:
		l.Fatalf("%s writes %q", plan.Action.Kind, name)
	}
	return plan
}

// settle applies actions until none is left. It returns them and the final plan.
func (l *lab) settle() ([]ActionKind, Plan) {
	l.Helper()
	var done []ActionKind
	for range maxSteps {
		plan := l.step()
		if plan.Action == nil {
			return done, plan
		}
		done = append(done, plan.Action.Kind)
	}

	l.Fatalf("did not converge after %v", done)
	return nil, Plan{}
}

// start restarts the servers with the current Secret.
func (l *lab) start(ordinals ...int) {
	l.Helper()
	for _, i := range ordinals {
		l.servers[i] = simulated{
			exists: true, started: true, mounts: tlsName, digest: routesCertificate(l.tls).Digest,
			has: l.input().parseBundle(l.tls, l.now),
		}
	}
}

func (l *lab) each(change func(*simulated)) {
	for i := range l.servers {
		change(&l.servers[i])
	}
}

// running returns a lab whose three servers use the current certificate.
func running(t fataler) *lab {
	l := newLab(t)
	l.settle()
	l.start(0, 1, 2)
	return l
}

// distrust returns why one running server would reject another, or "".
func (l *lab) distrust() string {
	type meeting struct{ one, other string }
	seen := map[meeting]bool{} // servers of one digest are alike
	for i, one := range l.servers {
		for j, other := range l.servers {
			if !one.started || !other.started || seen[meeting{one.digest, other.digest}] {
				continue
			}
			seen[meeting{one.digest, other.digest}] = true
			host := fmt.Sprintf("demo-%d-0.%s", i, testDomain)
			if why := one.has.pair.routeProblem(other.has.roots, []string{host}, l.now); why != "" {
				return fmt.Sprintf("demo-%d refuses demo-%d, which %s", j, i, why)
			}
		}
	}
	return ""
}

// converged reports whether every server has a certificate from the current CA.
func (l *lab) converged() bool {
	in := l.input()
	if l.ca == nil || l.tls == nil || !in.allStartedWith(routesCertificate(l.tls).Digest) {
		return false
	}
	s := in.parseBundle(l.tls, l.now)
	return s.usable && s.signedBy(authorityOf(l.ca))
}

// roots returns the number of CAs in ca.crt.
func (l *lab) roots() int { return len(rootsOf(l.tls.Data[render.KeyCA])) }

// renewalTime returns when a third of the certificate's lifetime remains.
func (l *lab) renewalTime() time.Time {
	leaf := l.input().parseBundle(l.tls, l.now).pair.leaf
	return leaf.NotAfter.Add(-leaf.NotAfter.Sub(leaf.NotBefore) / 3)
}

func kinds(of ...ActionKind) []ActionKind { return of }
