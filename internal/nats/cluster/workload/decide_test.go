package workload

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/storage"
)

const (
	configClustered  = `{"cluster":{},"jetstream":{}}`
	configStandalone = `{"jetstream":{}}`
	configNoStream   = `{"cluster":{}}`
)

// set returns a StatefulSet with one PVC template of the given StorageClass.
func set(class string) *appsv1.StatefulSet {
	return &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{VolumeClaimTemplates: []corev1.PersistentVolumeClaim{
		{ObjectMeta: metav1.ObjectMeta{Name: "data"}, Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: &class}},
	}}}
}

// rendered returns n servers with StorageClass d1.
func rendered(n int) render.Output {
	var out render.Output
	for i := range n {
		out.Servers = append(out.Servers, render.Server{Name: render.ServerName("demo", i), StatefulSet: set("d1")})
	}
	return out
}

func server(ordinal int, changes ...func(*observe.Server)) observe.Server {
	s := observe.Server{
		Name: render.ServerName("demo", ordinal), Ordinal: ordinal, StatefulSet: set("d1"),
		ConfigMap: &corev1.ConfigMap{Data: map[string]string{render.ConfigKey: configClustered}},
	}
	for _, change := range changes {
		change(&s)
	}
	return s
}

// setVersion sets the image tag of the StatefulSets.
func setVersion(version string, sets ...*appsv1.StatefulSet) {
	for _, set := range sets {
		set.Spec.Template.Spec.Containers = []corev1.Container{{Name: observe.Container, Image: "nats:" + version}}
	}
}

func routesVolume(secret string) []corev1.Volume {
	return []corev1.Volume{
		{Name: "routes-tls", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: secret}}},
	}
}

func config(text string) func(*observe.Server) {
	return func(s *observe.Server) { s.ConfigMap.Data[render.ConfigKey] = text }
}

const (
	pvcDeleted = true
	pvcLive    = false
)

func withPVC(annotations map[string]string, deleted bool) func(*observe.Server) {
	return func(s *observe.Server) {
		s.PVC = &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Annotations: annotations}}
		if deleted {
			s.PVC.DeletionTimestamp = &metav1.Time{}
		}
	}
}

// withPVCName gives the PVC its standard name.
func withPVCName(s observe.Server) observe.Server {
	s.PVC.Name = "data-" + s.Name + "-0"
	return s
}

// withSize sets the PVC's name and size.
func withSize(size string) func(*observe.Server) {
	return func(s *observe.Server) {
		s.PVC.Name = "data-" + s.Name + "-0"
		s.PVC.Spec.Resources.Requests = corev1.ResourceList{
			corev1.ResourceStorage: resource.MustParse(size),
		}
	}
}

// requesting100Gi sets the size in every PVC template.
func requesting100Gi(in Input) Input {
	servers, _ := in.Servers.Get()
	ask := func(set *appsv1.StatefulSet) {
		if set != nil {
			set.Spec.VolumeClaimTemplates[0].Spec.Resources.Requests = corev1.ResourceList{
				corev1.ResourceStorage: resource.MustParse("100Gi"),
			}
		}
	}

	for _, wanted := range in.Rendered.Servers {
		ask(wanted.StatefulSet)
		ask(servers.Get(wanted.Name).StatefulSet)
	}
	return in
}

func bare(s *observe.Server) {
	s.StatefulSet = nil
	s.ConfigMap = nil
}

// account returns the PVC annotations for a system account.
func account(name string) map[string]string {
	return map[string]string{v1beta1.AnnotationSystemAccount: name}
}

// withAccount sets the desired system account; "" means none.
func withAccount(name string, in Input) Input {
	for _, server := range in.Rendered.Servers {
		if name != "" {
			server.StatefulSet.Spec.VolumeClaimTemplates[0].Annotations = account(name)
		}
	}

	servers, _ := in.Servers.Get()
	for i := range servers {
		if set := servers[i].StatefulSet; set != nil {
			set.Spec.VolumeClaimTemplates[0].Annotations = account(name)
		}
		if servers[i].PVC != nil {
			servers[i].PVC.Name = "data-" + servers[i].Name + "-0"
			servers[i].PVC.Namespace = "apps"
		}
	}
	return in
}

var standalone = map[string]string{v1beta1.AnnotationStandalone: "true"}

func TestDecide(t *testing.T) {
	const (
		jetStreamOn  = true
		jetStreamOff = false
	)
	newInput := func(n int, jetstream bool, servers ...observe.Server) Input {
		return Input{Rendered: rendered(n), JetStream: jetstream, Servers: fact.Known(observe.Servers(servers))}
	}
	blocker := func(reason, message string) Plan {
		return Plan{Blocker: wait.Gate{Name: "Any", Reason: reason}.Closed(message)}
	}
	asText := cmp.Transformer("text", func(w wait.Wait) string { return w.Gate.Reason + wait.Describe(w) })

	const (
		accountKey = "ADYI7QQ7TLKG6QRIEQIMPHMACJETE7NXBYRIXPZCDVHATKJLOT4IZSOV"

		wayOut = "To start without that data, give the NatsCluster another name."
		joins  = "spec.replicas is 3, but demo-0 has data from a standalone server and would delete its streams on " +
			"joining a cluster. Set spec.replicas to 1. " + wayOut
	)

	cases := map[string]struct {
		world Input
		want  Plan
	}{
		"all to be created": {world: newInput(3, jetStreamOn), want: Plan{Create: []string{"demo-0", "demo-1", "demo-2"}}},
		"nothing to do":     {world: newInput(2, jetStreamOn, server(0), server(1)), want: Plan{}},
		"missing server with a retained PVC": {
			world: newInput(2, jetStreamOn, server(0), server(1, bare, withPVC(nil, pvcLive))),
			want:  Plan{Create: []string{"demo-1"}},
		},
		"interrupted creation": {
			world: Input{
				Rendered: rendered(2), JetStream: true, Unfinished: map[string]bool{"demo-1": true},
				Servers: fact.Known(observe.Servers{server(0), server(1)}),
			},
			want: Plan{Create: []string{"demo-1"}},
		},
		"creation waits for a terminating PVC": {
			world: newInput(2, jetStreamOn, server(0), server(1, bare, withPVC(nil, pvcDeleted))),
			want:  Plan{Terminating: []string{"demo-1"}},
		},
		"terminating PVC of an existing server": {
			world: newInput(1, jetStreamOff, server(0, config(`{}`), withPVC(nil, pvcDeleted))),
			want:  Plan{},
		},
		"a certificate is missing": {
			world: Input{
				Rendered: rendered(3), CertificateMissing: true,
				Servers: fact.Known(observe.Servers{server(1, bare, withPVC(nil, pvcDeleted))}),
			},
			want: Plan{},
		},
		"the servers are unknown": {
			world: Input{Rendered: rendered(3), JetStream: true, Servers: fact.Unknown[observe.Servers]("no list")},
			want:  Plan{Unknown: "no list"},
		},

		"standalone to clustered, detected from the configuration": {
			world: newInput(3, jetStreamOn, server(0, config(configStandalone))),
			want:  blocker(v1beta1.ReasonInvalidSpec, joins),
		},
		"standalone to clustered, detected from the PVC": {
			world: newInput(3, jetStreamOn, server(0, bare, withPVC(standalone, pvcLive))),
			want:  blocker(v1beta1.ReasonInvalidSpec, joins),
		},
		"PVC takes precedence over the configuration": {
			world: newInput(3, jetStreamOn, server(0, config(configStandalone), withPVC(nil, pvcLive))),
			want:  Plan{Create: []string{"demo-1", "demo-2"}},
		},
		"three servers to one": {
			world: newInput(1, jetStreamOn, server(0), server(1), server(2)),
			want: blocker(v1beta1.ReasonInvalidSpec,
				"spec.replicas is 1, but demo-0 has data from a clustered server and cannot serve its streams alone. "+
					"Restore the previous spec.replicas. "+wayOut),
		},
		"standalone stays standalone": {
			world: newInput(1, jetStreamOn, server(0, config(configStandalone), withPVC(standalone, pvcLive))),
			want:  Plan{},
		},
		"one to three without JetStream": {
			world: newInput(3, jetStreamOff, server(0, config(`{}`))),
			want:  Plan{Create: []string{"demo-1", "demo-2"}},
		},
		"JetStream enabled on a running server": {
			world: newInput(3, jetStreamOn, server(0, config(configNoStream))),
			want: blocker(v1beta1.ReasonInvalidSpec,
				"spec.jetstream cannot be turned on or off: demo-0 was created with the opposite setting. "+
					"Revert the change, or create a second NatsCluster and migrate the clients."),
		},
		"JetStream disabled on a running server": {
			world: newInput(3, jetStreamOff, server(0)),
			want: blocker(v1beta1.ReasonInvalidSpec,
				"spec.jetstream cannot be turned on or off: demo-0 was created with the opposite setting. "+
					"Revert the change, or create a second NatsCluster and migrate the clients."),
		},
		"JetStream enabled with an unused configuration": {
			world: newInput(1, jetStreamOn, server(0, config(configNoStream), func(s *observe.Server) { s.StatefulSet = nil })),
			want:  Plan{Create: []string{"demo-0"}},
		},
		"a configuration that does not parse": {
			world: newInput(3, jetStreamOn, server(0, config(`{"jetstream":`))),
			want:  Plan{Create: []string{"demo-1", "demo-2"}},
		},
		"standalone PVC of an unplanned server": {
			world: newInput(2, jetStreamOn, server(0), server(1), server(7, bare, withPVC(standalone, pvcLive))),
			want:  Plan{},
		},

		"fewer servers with JetStream": {
			world: newInput(2, jetStreamOn, server(0), server(1), server(2)),
			want: blocker(v1beta1.ReasonScaleDownBlocked,
				"demo-2 cannot be removed: no credentials. "+
					"Set spec.replicas to 3 to cancel."),
		},
		"surplus server that never started": {
			world: newInput(2, jetStreamOn, server(0), server(1), server(2, func(s *observe.Server) { s.Pod = &corev1.Pod{} })),
			want:  Plan{},
		},
		"surplus server with a retained PVC": {
			world: newInput(2, jetStreamOn, server(0), server(1), server(2, withPVC(nil, pvcLive), func(s *observe.Server) {
				s.Pod = &corev1.Pod{}
				s.StatefulSet.CreationTimestamp = metav1.Now()
			})),
			want: blocker(v1beta1.ReasonScaleDownBlocked,
				"demo-2 cannot be removed: no credentials. "+
					"Set spec.replicas to 3 to cancel."),
		},
		"surplus server that has run": {
			world: func() Input {
				in := newInput(2, jetStreamOn, server(0), server(1), server(2, func(s *observe.Server) { s.Pod = &corev1.Pod{} }))
				in.LastVersion = map[string]string{"demo-2": "2.15.3"}
				return in
			}(),
			want: blocker(v1beta1.ReasonScaleDownBlocked,
				"demo-2 cannot be removed: no credentials. "+
					"Set spec.replicas to 3 to cancel."),
		},
		"retained PVC of another StorageClass": {
			world: newInput(1, jetStreamOn, server(0, bare, withPVC(standalone, pvcLive), func(s *observe.Server) {
				s.PVC.Name = "data-demo-0-0"
				s.PVC.Spec.StorageClassName = new("d2")
			})),
			want: blocker(v1beta1.ReasonReplacementBlocked,
				`Retained PVC data-demo-0-0 has StorageClass "d2", but spec.jetstream.volumeClaimTemplate requests "d1". `+
					"Set the template to the PVC's StorageClass. "+wayOut),
		},
		"route Secret changed on a clustered server": {
			world: func() Input {
				in := newInput(3, jetStreamOff, server(0, config(`{"cluster":{}}`)))
				in.Routes = "other"
				return in
			}(),
			want: blocker(v1beta1.ReasonInvalidSpec,
				"spec.routes.tls differs from the setting of demo-0, so a rolling restart would partition the cluster. "+
					"First set spec.replicas to 1 and wait until one server is left. "+
					"If the volume routes-tls of that StatefulSet was edited manually, revert that edit instead."),
		},
		"route Secret changed on a standalone server": {
			world: func() Input {
				in := newInput(3, jetStreamOff, server(0, config(`{}`)))
				in.Routes = "other"
				return in
			}(),
			want: Plan{Create: []string{"demo-1", "demo-2"}},
		},
		"surplus PVCs": {
			world: newInput(2, jetStreamOn, server(0, bare, withPVC(nil, pvcLive)), server(1, bare, withPVC(nil, pvcLive)),
				withPVCName(server(2, bare, withPVC(nil, pvcLive))), withPVCName(server(4, bare, withPVC(nil, pvcLive)))),
			want: blocker(v1beta1.ReasonScaleDownBlocked,
				"spec.replicas is 2, but retained PVCs of additional servers (data-demo-2-0, data-demo-4-0) may "+
					"have the only replica of a stream. "+
					"Set spec.replicas to 5, and scale down once the cluster is Settled."),
		},
		"surplus PVCs with ephemeral storage": {
			world: func() Input {
				in := newInput(2, jetStreamOn, withPVCName(server(2, bare, withPVC(nil, pvcLive))))
				for _, wanted := range in.Rendered.Servers {
					wanted.StatefulSet.Spec.VolumeClaimTemplates = nil
				}
				return in
			}(),
			want: Plan{Create: []string{"demo-0", "demo-1"}},
		},
		"terminating surplus PVCs": {
			world: newInput(2, jetStreamOn, server(2, bare, withPVC(nil, pvcDeleted))),
			want:  Plan{Create: []string{"demo-0", "demo-1"}},
		},
		"surplus PVCs next to existing servers": {
			world: newInput(2, jetStreamOn, server(0), server(1), server(2, bare, withPVC(nil, pvcLive))),
			want:  Plan{},
		},
		"system account matches the PVC": {
			world: withAccount("A", newInput(2, jetStreamOn, server(0, bare, withPVC(account("A"), pvcLive)))),
			want:  Plan{Create: []string{"demo-0", "demo-1"}},
		},
		"no account and no annotation": {
			world: withAccount("", newInput(2, jetStreamOn, server(0, bare, withPVC(nil, pvcLive)))),
			want:  Plan{Create: []string{"demo-0", "demo-1"}},
		},
		"the PVC was written under another account": {
			world: withAccount("A", newInput(2, jetStreamOn, server(0, bare, withPVC(account("B"), pvcLive)))),
			want: blocker(v1beta1.ReasonInvalidSpec,
				"Retained PVC data-demo-0-0 was written under system account B, and a different account would "+
					"delete every stream. "+
					"Name that account in spec.staticAuth, or reference a NatsOperatorTrust with it in spec.auth. "+wayOut),
		},
		"the seeds of the PVC's account were generated again": {
			world: withAccount("A", newInput(2, jetStreamOn, server(0, bare, withPVC(account(accountKey), pvcLive)))),
			want: blocker(v1beta1.ReasonInvalidSpec,
				"Retained PVC data-demo-0-0 was written under system account "+accountKey+", and a different account would "+
					"delete every stream. Name that account in spec.staticAuth, or reference a NatsOperatorTrust with it in "+
					"spec.auth. "+wayOut+" "+otherWays(accountKey)[1].String()),
		},
		"PVC has a system account but the spec has none": {
			world: withAccount("", newInput(2, jetStreamOn, server(0, bare, withPVC(account("B"), pvcLive)))),
			want: blocker(v1beta1.ReasonInvalidSpec,
				"Retained PVC data-demo-0-0 was written under system account B, and a different account would "+
					"delete every stream. "+
					"Name that account in spec.staticAuth, or reference a NatsOperatorTrust with it in spec.auth. "+wayOut),
		},
		"PVC without an account annotation": {
			world: withAccount("A", newInput(2, jetStreamOn, server(0, bare, withPVC(nil, pvcLive)))),
			want: blocker(v1beta1.ReasonInvalidSpec,
				"Retained PVC data-demo-0-0 is not marked as written under system account A, and a different account "+
					"would delete every stream. "+
					"Remove spec.auth or the static systemAccount if the data was written without it. "+
					"If the account is correct, mark the PVCs (can discard the streams on those PVCs): "+
					"kubectl annotate -n apps --overwrite pvc/data-demo-0-0 cluster.nats.mikluko.io/system-account=A"),
		},
		"terminating PVC of another account": {
			world: withAccount("A", newInput(2, jetStreamOn, server(0, bare, withPVC(account("B"), pvcDeleted)))),
			want:  Plan{Create: []string{"demo-1"}, Terminating: []string{"demo-0"}},
		},
		"account is not checked while servers exist": {
			world: withAccount("A", newInput(2, jetStreamOn, server(0), server(1, bare, withPVC(account("B"), pvcLive)))),
			want:  Plan{Create: []string{"demo-1"}},
		},
		"a standalone server has no meta group": {
			world: withAccount("A", newInput(1, jetStreamOn, server(0, bare, withPVC(standalone, pvcLive)))),
			want:  Plan{Create: []string{"demo-0"}},
		},

		"fewer servers without JetStream": {
			world: newInput(2, jetStreamOff, server(0, config(`{}`)), server(1, config(`{}`)), server(2, config(`{}`))),
			want:  Plan{},
		},

		"a small retained PVC is reused and expanded later": {
			world: requesting100Gi(
				newInput(2, jetStreamOn, server(0), server(1, bare, withPVC(nil, pvcLive), withSize("10Gi"))),
			),
			want: Plan{Create: []string{"demo-1"}},
		},
		"undersized PVC is terminating": {
			world: requesting100Gi(
				newInput(2, jetStreamOn, server(0), server(1, bare, withPVC(nil, pvcDeleted), withSize("10Gi"))),
			),
			want: Plan{Terminating: []string{"demo-1"}},
		},
		"retained PVC is large enough": {
			world: requesting100Gi(
				newInput(2, jetStreamOn, server(0), server(1, bare, withPVC(nil, pvcLive), withSize("0.1Ti"))),
			),
			want: Plan{Create: []string{"demo-1"}},
		},
		"another PVC template": {
			world: newInput(2, jetStreamOn, server(0), server(1, func(s *observe.Server) { s.StatefulSet = set("d2") })),
			want: blocker(v1beta1.ReasonReplacementBlocked,
				"The storage in spec.jetstream differs from that of demo-1, but no credentials. "+
					"Revert volumeClaimTemplate or ephemeral to cancel. "+
					`To change only the StorageClass, follow the guide "Move a volume to another StorageClass".`),
		},
		"five surplus servers are all listed": {
			world: newInput(2, jetStreamOn, server(0), server(1), server(2), server(3), server(4), server(5), server(6)),
			want: blocker(v1beta1.ReasonScaleDownBlocked,
				"demo-2, demo-3, demo-4, demo-5, demo-6 cannot be removed: no credentials. "+
					"Set spec.replicas to 7 to cancel."),
		},
		"long list of surplus servers is truncated": {
			world: newInput(
				2,
				jetStreamOn,
				server(0),
				server(1),
				server(2),
				server(3),
				server(4),
				server(5),
				server(6),
				server(7),
			),
			want: blocker(v1beta1.ReasonScaleDownBlocked,
				"demo-2, demo-3, demo-4, demo-5, demo-6 and 1 more cannot be removed: no credentials. "+
					"Set spec.replicas to 8 to cancel."),
		},
	}

	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			tc.world.CannotRemove = "no credentials"
			tc.world.CannotReplace = "no credentials"
			if diff := cmp.Diff(tc.want, Decide(tc.world), asText); diff != "" {
				t.Errorf("plan (-want +got):\n%s", diff)
			}
		})
	}
}

func TestVersions(t *testing.T) {
	for name, tc := range map[string]struct {
		wanted  string
		runs    [2]string
		blocked string // expected in the message
	}{
		"the same":      {wanted: "2.15.3", runs: [2]string{"2.15.3", "2.15.3"}},
		"another patch": {wanted: "2.15.30", runs: [2]string{"2.15.3", "2.15.3"}},
		"a minor up":    {wanted: "2.16.0", runs: [2]string{"2.15.3", "2.15.3"}},
		"a minor down":  {wanted: "2.15.3", runs: [2]string{"2.16.0", "2.15.3"}},
		"two minors up": {wanted: "2.17.0", runs: [2]string{"2.15.3", "2.15.3"}, blocked: "demo-0 runs 2.15.3"},
		"two minors up for the oldest server": {
			wanted: "2.17.0", runs: [2]string{"2.16.1", "2.15.3"}, blocked: "demo-1 runs 2.15.3",
		},
		"two minors down": {
			wanted: "2.15.3", runs: [2]string{"2.17.0", "2.16.0"}, blocked: "demo-0 runs 2.17.0",
		},
		"another major": {
			wanted: "3.15.3", runs: [2]string{"2.15.3", "2.15.3"}, blocked: "demo-0 runs 2.15.3",
		},
		"prerelease of the next minor": {wanted: "2.16.0-RC.1", runs: [2]string{"2.15.3", "2.15.3"}},
		"same unparsable tag":          {wanted: "edge", runs: [2]string{"edge", "edge"}},
		"unparsable tag to a version":  {wanted: "2.15.3", runs: [2]string{"2.15.3", "edge"}, blocked: "demo-1 runs edge"},
	} {
		t.Run(name, func(t *testing.T) {
			in := Input{
				Rendered: rendered(2), JetStream: true, Servers: fact.Known(observe.Servers{server(0), server(1), server(2)}),
			}
			servers, _ := in.Servers.Get()
			for i, version := range tc.runs {
				setVersion(version, servers[i].StatefulSet)
				setVersion(tc.wanted, in.Rendered.Servers[i].StatefulSet)
			}
			setVersion("2.9.0", servers[2].StatefulSet) // a surplus server is ignored
			in.JetStream = false                        // so that the scale-down is allowed
			servers[0].ConfigMap = nil
			servers[1].ConfigMap = nil
			servers[2].ConfigMap = nil

			blocker := Decide(in).Blocker
			switch {
			case tc.blocked == "" && blocker.Blocks():
				t.Errorf("blocked: %+v", blocker)
			case tc.blocked != "" && (!blocker.Blocks() || blocker.Gate.Reason != v1beta1.ReasonInvalidSpec ||
				!strings.Contains(wait.Describe(blocker), tc.blocked)):
				t.Errorf("%+v, want %s: %s", blocker, v1beta1.ReasonInvalidSpec, tc.blocked)
			}
		})
	}
}

// A template that never started does not show which version wrote the data.
func TestVersionSkewUsesLastRunVersion(t *testing.T) {
	for name, tc := range map[string]struct {
		template, ran string
		given         []string
		proved        bool
		wanted        string
		blocked       string // expected in the message
	}{
		"runs its template": {template: "2.16.0", ran: "2.16.0", wanted: "2.15.3"},
		"downgrade not started": {
			template: "2.16.0", ran: "2.17.1", wanted: "2.15.3", blocked: "demo-0 last ran 2.17.1",
		},
		"upgrade not started": {
			template: "2.16.0", ran: "2.15.3", wanted: "2.17.0", blocked: "demo-0 last ran 2.15.3",
		},
		"back to the last running version": {template: "2.16.0", ran: "2.17.1", wanted: "2.17.0"},
		"patch of the template version":    {template: "2.16.0", ran: "2.17.1", wanted: "2.16.1"},
		"unconfirmed minor in the journal": {
			template: "2.16.0", ran: "2.16.0", given: []string{"2.16", "2.17"}, wanted: "2.15.3",
			blocked: "restarted a server with 2.17",
		},
		"adjacent to every journalled minor": {
			template: "2.16.0", ran: "2.16.0", given: []string{"2.16", "2.17"}, wanted: "2.17.3",
		},
		"confirmed version overrides the journal": {
			template: "2.16.0", ran: "2.16.0", given: []string{"2.16", "2.17"}, proved: true, wanted: "2.15.3",
		},
		"manually edited image": {template: "2.13.0", ran: "2.15.3", wanted: "2.16.0",
			blocked: "demo-0 runs 2.13.0 according to its StatefulSet (revert it to 2.15.3 if it was edited manually). "},
		"manually edited image, last version also incompatible": {
			template: "2.13.0", ran: "2.14.1", wanted: "2.16.0", blocked: "demo-0 runs 2.13.0. ",
		},
		"unparsable tag with a reported version": {template: "latest", ran: "2.15.3", wanted: "2.16.0"},
		"its StatefulSet is gone":                {ran: "2.17.1", wanted: "2.15.3", blocked: "demo-0 last ran 2.17.1"},
		"no StatefulSet, never ran":              {wanted: "2.15.3"},
		"no StatefulSet, journalled minor": {
			given: []string{"2.17"}, wanted: "2.15.3", blocked: "restarted a server with 2.17",
		},
	} {
		t.Run(name, func(t *testing.T) {
			one := server(0, config(`{}`))
			setVersion(tc.template, one.StatefulSet)
			if tc.template == "" {
				one.StatefulSet = nil
			}
			in := Input{Rendered: rendered(1), Servers: fact.Known(observe.Servers{one}), RolloutMinors: tc.given,
				LastVersion: map[string]string{"demo-0": tc.ran}, VersionConfirmed: map[string]bool{"demo-0": tc.proved}}
			setVersion(tc.wanted, in.Rendered.Servers[0].StatefulSet)

			blocker := Decide(in).Blocker
			switch {
			case tc.blocked == "" && blocker.Blocks():
				t.Errorf("blocked: %+v", blocker)
			case tc.blocked != "" && (!blocker.Blocks() || blocker.Gate.Reason != v1beta1.ReasonInvalidSpec ||
				!strings.Contains(wait.Describe(blocker), tc.blocked)):
				t.Errorf("%+v, want %s: %s", blocker, v1beta1.ReasonInvalidSpec, tc.blocked)
			}
		})
	}
}

// PVC templates are compared semantically.
func TestPVCTemplates(t *testing.T) {
	mode := corev1.PersistentVolumeBlock
	for name, tc := range map[string]struct {
		change func(*corev1.PersistentVolumeClaim)
		same   bool
	}{
		"API server defaults": {
			change: func(c *corev1.PersistentVolumeClaim) {
				c.Spec.VolumeMode = new(corev1.PersistentVolumeFilesystem)
				c.Status.Phase = corev1.ClaimPending
			},
			same: true,
		},
		"the same size in another unit": {
			change: func(c *corev1.PersistentVolumeClaim) {
				c.Spec.Resources.Requests[corev1.ResourceStorage] = resource.MustParse("1024Mi")
			},
			same: true,
		},
		"another size": {
			change: func(c *corev1.PersistentVolumeClaim) {
				c.Spec.Resources.Requests[corev1.ResourceStorage] = resource.MustParse("2Gi")
			},
			same: false,
		},
		"another class": {
			change: func(c *corev1.PersistentVolumeClaim) { c.Spec.StorageClassName = new("slow") },
			same:   false,
		},
		"no class": {
			change: func(c *corev1.PersistentVolumeClaim) { c.Spec.StorageClassName = nil },
			same:   false,
		},
		"another mode": {change: func(c *corev1.PersistentVolumeClaim) { c.Spec.VolumeMode = &mode }, same: false},
		"another name": {change: func(c *corev1.PersistentVolumeClaim) { c.Name = "other" }, same: false},
		"another label": {
			change: func(c *corev1.PersistentVolumeClaim) { c.Labels = map[string]string{"a": "b"} },
			same:   false,
		},
		"another annotation": {
			change: func(c *corev1.PersistentVolumeClaim) { c.Annotations = map[string]string{"a": "b"} },
			same:   false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			in := Input{Rendered: rendered(2), JetStream: true, Servers: fact.Known(observe.Servers{server(0), server(1)})}
			servers, _ := in.Servers.Get()
			for _, set := range []*appsv1.StatefulSet{
				servers[0].StatefulSet, servers[1].StatefulSet, in.Rendered.Servers[0].StatefulSet,
				in.Rendered.Servers[1].StatefulSet,
			} {
				set.Spec.VolumeClaimTemplates[0].Spec.Resources.Requests = corev1.ResourceList{
					corev1.ResourceStorage: resource.MustParse("1Gi"),
				}
			}

			in.CannotReplace = "no credentials"
			tc.change(&servers[0].StatefulSet.Spec.VolumeClaimTemplates[0])
			blocker := Decide(in).Blocker
			if same := !blocker.Blocks(); same != tc.same ||
				blocker.Blocks() && blocker.Gate.Reason != v1beta1.ReasonReplacementBlocked {
				t.Errorf("blocker = %+v, want templates equal = %t", blocker, tc.same)
			}
		})
	}
}

// An edited ConfigMap is not trusted, and an orphaned Pod gets no StatefulSet that would restart it.
func TestManualChangesToServers(t *testing.T) {
	edited := Input{
		Rendered: rendered(2), JetStream: true,
		Servers: fact.Known(observe.Servers{server(0), server(1, config(configNoStream))}),
	}
	if blocker := Decide(edited).Blocker; !blocker.Blocks() || blocker.Gate.Reason != v1beta1.ReasonInvalidSpec {
		t.Errorf("rendered configuration without JetStream: blocker = %+v", blocker)
	}

	edited.Edited = map[string]bool{"demo-1": true}
	if blocker := Decide(edited).Blocker; blocker.Blocks() {
		t.Errorf("edited configuration without JetStream: blocker = %+v", blocker)
	}

	orphan := func(s *observe.Server) {
		s.StatefulSet = nil
		s.Pod = &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{v1beta1.AnnotationConfigRevision: "old"}},
		}
	}

	lost := Input{
		Rendered: rendered(2), JetStream: true, Servers: fact.Known(observe.Servers{server(0, orphan), server(1, orphan)}),
	}
	lost.Rendered.Revision = "new"
	if plan := Decide(lost); len(plan.Create) != 0 {
		t.Errorf("with Pods of another revision: Create = %v", plan.Create)
	}

	lost.Rendered.Revision = "old"
	if plan := Decide(lost); len(plan.Create) != 2 {
		t.Errorf("with Pods of the current revision: Create = %v", plan.Create)
	}

	shrunk := Input{
		CannotRemove: "no credentials",
		Rendered: rendered(
			2,
		),
		JetStream: true,
		Servers:   fact.Known(observe.Servers{server(0), server(1, bare), server(2)}),
	}
	if blocker := Decide(shrunk).Blocker; !strings.Contains(wait.Describe(blocker), "Set spec.replicas to 3") {
		t.Errorf("two replicas with demo-0 and demo-2: blocker = %+v", blocker)
	}
}

// A StatefulSet that lacks the system account annotation, or one of the user's, keeps its PVC template.
func TestPreservePVCTemplates(t *testing.T) {
	marked := func(name string) *appsv1.StatefulSet {
		made := set("d1")
		if name != "" {
			made.Spec.VolumeClaimTemplates[0].Annotations = map[string]string{
				v1beta1.AnnotationSystemAccount: name, "note": "kept",
			}
		}
		return made
	}

	out := render.Output{}
	for i := range 4 {
		out.Servers = append(out.Servers, render.Server{Name: render.ServerName("demo", i), StatefulSet: marked("A")})
	}
	storage.PreservePVCTemplates(out, observe.Servers{
		{Name: "demo-0", StatefulSet: marked("")}, {Name: "demo-1", StatefulSet: marked("A")},
		{Name: "demo-2", StatefulSet: &appsv1.StatefulSet{}},
	})

	for i, want := range []string{"", "A", "A", "A"} {
		template := out.Servers[i].StatefulSet.Spec.VolumeClaimTemplates[0]
		if got := template.Annotations; got[v1beta1.AnnotationSystemAccount] != want ||
			(got["note"] == "kept") != (i > 0) {
			t.Errorf("demo-%d: %v, want %q", i, got, want)
		}
	}
}

func TestManualEditOfTheRouteVolumeDoesNotBlockItsRevert(t *testing.T) {
	for name, tc := range map[string]struct {
		template, pod []corev1.Volume
		blocked       bool
	}{
		"template edited": {template: routesVolume("other"), pod: routesVolume("wanted"), blocked: false},
		"volume removed":  {template: nil, pod: routesVolume("wanted"), blocked: false},
		"spec changed":    {template: routesVolume("other"), pod: routesVolume("other"), blocked: true},
		"TLS enabled":     {template: nil, blocked: true},
	} {
		live := server(0)
		live.StatefulSet.Spec.Template.Spec.Volumes = tc.template
		live.Pod = &corev1.Pod{Spec: corev1.PodSpec{Volumes: tc.pod}}

		in := Input{
			Rendered: rendered(3), JetStream: true, Servers: fact.Known(observe.Servers{live}),
			Routes: "wanted",
		}
		if blocker := Decide(in).Blocker; blocker.Blocks() != tc.blocked {
			t.Errorf("%s: blocker.Blocks() = %t, want %t; blocker = %+v", name, blocker.Blocks(), tc.blocked, blocker)
		}
	}
}
