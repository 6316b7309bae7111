package reload

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

var now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// expiry is the NotAfter time of the initial certificates.
var expiry = now.Add(time.Hour)

// renderInput returns a two-server NatsCluster with a NATS operator.
func renderInput(changes ...func(*render.Input)) render.Input {
	in := render.Input{
		Cluster: &v1beta1.NatsCluster{
			ObjectMeta: metav1.ObjectMeta{Name: "demo", Namespace: "apps"},
			Spec: v1beta1.NatsClusterSpec{
				Version: "2.15.2", Replicas: 2, JetStream: &v1beta1.JetStream{Limits: v1beta1.JetStreamLimits{
					MaxMemoryStore: new(resource.MustParse("1Gi")), MaxFileStore: new(resource.MustParse("10Gi")),
				}},
				ServerTags: map[string]string{"zone": "a"}, Auth: &v1beta1.Auth{},
			},
		},
		Exporter: render.ExporterDefaults{Repository: "exporter", Tag: "1"},
		RoutesTLS: &render.Certificate{
			SecretName: "demo-routes-tls", Digest: "first", Authorities: "ca", NotAfter: expiry, CA: true,
		},
		Trust: &render.Trust{OperatorJWT: "operator", SystemAccount: "ASYS", SystemAccountJWT: "first"},
	}

	for _, change := range changes {
		change(&in)
	}
	return in
}

func spec(change func(*v1beta1.NatsClusterSpec)) func(*render.Input) {
	return func(in *render.Input) { change(&in.Cluster.Spec) }
}

func rendered(t *testing.T, changes ...func(*render.Input)) render.Output {
	t.Helper()
	out, err := render.Render(renderInput(changes...))
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// newInput returns two servers that run the original spec, with changes applied to the desired state.
func newInput(t *testing.T, changes ...func(*render.Input)) Input {
	t.Helper()
	before := rendered(t)
	after := rendered(t, changes...)
	in := Input{
		Rendered: after, Credentials: true, Processes: map[string]settled.ServerFacts{},
		Pods: map[string]bool{}, Configs: map[string]bool{},
	}

	for i, server := range before.Servers {
		in.Servers = append(in.Servers, observe.Server{
			Name: server.Name, Ordinal: i, StatefulSet: server.StatefulSet, ConfigMap: server.ConfigMap,
		})
		in.Processes[server.Name] = settled.ServerFacts{
			ID: "N" + server.Name, Version: "2.15.2", ConfigRevision: before.Revision,
			ConfigDigest:      Digest(string(server.Config)),
			RouteCertNotAfter: expiry,
		}
		if i < len(after.Servers) {
			in.Pods[server.Name] = cmp.Equal(server.StatefulSet, after.Servers[i].StatefulSetLike(server.StatefulSet))
			in.Configs[server.Name] = cmp.Equal(server.ConfigMap, after.Servers[i].ConfigMap)
		}
	}
	return in
}

// reloadRequested updates the first server's ConfigMap as if a reload was requested since ago.
func (in Input) reloadRequested(since time.Duration) Input {
	server := &in.Servers[0]
	server.ConfigMap = ToReload(in.Rendered.Servers[0].ConfigMap, now.Add(-since))
	in.Configs[server.Name] = true
	return in
}

// loaded makes the first server report the content of its ConfigMap.
func (in Input) loaded() Input {
	process := in.Processes["demo-0"]
	process.ConfigRevision = in.Rendered.Revision
	process.ConfigDigest = Digest(in.Servers[0].ConfigMap.Data[render.ConfigKey])
	if in.Rendered.ClientTLS != nil {
		process.ClientCertNotAfter = in.Rendered.ClientTLS.NotAfter
	}
	process.RouteCertNotAfter = in.Rendered.RoutesTLS.NotAfter
	in.Processes["demo-0"] = process
	return in
}

// drifted makes the first server report a wrong revision from an up-to-date Pod.
func drifted(in Input, ready corev1.ConditionStatus) Input {
	server := &in.Servers[0]
	server.Pod = &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{OwnerReferences: []metav1.OwnerReference{{Controller: new(true)}}},
	}
	server.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}
	process := in.Processes[server.Name]
	process.ConfigRevision = ""
	in.Processes[server.Name] = process
	return in
}

// unreachable returns a pending reload in a cluster where no server responds.
func unreachable(t *testing.T, ago time.Duration, ready corev1.ConditionStatus) Input {
	t.Helper()
	in := drifted(newInput(t, tags), ready).reloadRequested(ago)
	in.Processes = nil
	return in
}

var tags = spec(func(s *v1beta1.NatsClusterSpec) { s.ServerTags["zone"] = "b" })

func file(quantity string) func(*render.Input) {
	return spec(func(s *v1beta1.NatsClusterSpec) { s.JetStream.Limits.MaxFileStore = new(resource.MustParse(quantity)) })
}

// edit changes the first server's objects.
func edit(in Input, change func(*observe.Server)) Input {
	change(&in.Servers[0])
	return in
}

func TestDecide(t *testing.T) {
	memory := func(quantity string) func(*render.Input) {
		return spec(func(s *v1beta1.NatsClusterSpec) {
			s.JetStream.Limits.MaxMemoryStore = new(resource.MustParse(quantity))
		})
	}
	preload := func(in *render.Input) { in.Trust.SystemAccountJWT = "second" }

	for name, tc := range map[string]struct {
		world Input
		// want is what the first server needs.
		want   Need
		reason string
	}{
		"nothing differs": {world: newInput(t), want: Nothing},
		"drifted process": {
			world: drifted(newInput(t), corev1.ConditionTrue), want: Restart,
			reason: "the process started with a manually edited configuration",
		},
		"drifted and unresponsive": {world: func() Input {
			in := drifted(newInput(t), corev1.ConditionTrue)
			delete(in.Processes, "demo-0")
			return in
		}(), want: Nothing},
		"drifted and not ready": {world: drifted(newInput(t), corev1.ConditionFalse), want: Nothing},

		"tags":         {world: newInput(t, tags), want: Reload},
		"tags removed": {world: newInput(t, spec(func(s *v1beta1.NatsClusterSpec) { s.ServerTags = nil })), want: Reload},
		"routes to one more server": {
			world: newInput(t, spec(func(s *v1beta1.NatsClusterSpec) { s.Replicas = 3 })), want: Reload,
		},
		"a raised memory store": {world: newInput(t, memory("2Gi")), want: Reload},
		"a raised file store":   {world: newInput(t, file("20Gi")), want: Reload},
		"a lowered memory store": {
			world: newInput(t, memory("512Mi")), want: Restart, reason: "jetstream.max_memory_store is restart-only",
		},
		"a lowered file store": {
			world: newInput(t, file("5Gi")), want: Restart, reason: "jetstream.max_file_store is restart-only",
		},
		"both lowered": {
			world: newInput(t, memory("512Mi"), file("5Gi")), want: Restart,
			reason: "jetstream.max_file_store, jetstream.max_memory_store are restart-only",
		},
		"one raised and one lowered": {
			world: newInput(t, memory("2Gi"), file("5Gi")), want: Restart, reason: "jetstream.max_file_store is restart-only",
		},
		"memory limit unset": {
			world: newInput(t, spec(func(s *v1beta1.NatsClusterSpec) { s.JetStream.Limits.MaxMemoryStore = nil })),
			want:  Restart, reason: "jetstream.max_memory_store is restart-only",
		},
		"another operator JWT": {
			world: newInput(t, func(in *render.Input) { in.Trust.OperatorJWT = "again" }), want: Restart,
			reason: "operator is restart-only",
		},
		"another resolver": {
			world: newInput(t, spec(func(s *v1beta1.NatsClusterSpec) { s.Auth.Resolver = v1beta1.ResolverCache })),
			want:  Restart, reason: "resolver.allow_delete, resolver.interval, resolver.type are restart-only",
		},
		"TLS for clients": {world: newInput(t, func(in *render.Input) {
			in.Cluster.Spec.TLS = &v1beta1.ListenerTLS{SecretRef: common.SecretReference{Name: "cert"}}
			in.ClientTLS = &render.Certificate{SecretName: "cert", Digest: "first", NotAfter: expiry}
		}), want: Restart, reason: "the StatefulSet spec is restart-only"},

		"another version": {
			world: newInput(t, spec(func(s *v1beta1.NatsClusterSpec) { s.Version = "2.15.3" })), want: Restart,
			reason: "version 2.15.2 -> 2.15.3 is restart-only",
		},
		"another Pod": {world: newInput(t, spec(func(s *v1beta1.NatsClusterSpec) {
			s.Resources.Requests = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("1")}
		})), want: Restart, reason: "the StatefulSet spec is restart-only"},
		"Pod spec and tags changed": {
			world: newInput(t, tags, spec(func(s *v1beta1.NatsClusterSpec) { s.Version = "2.15.3" })), want: Restart,
			reason: "version 2.15.2 -> 2.15.3 is restart-only",
		},
		"a StatefulSet that a user edited": {
			world: func() Input {
				in := newInput(t)
				in.Pods["demo-0"] = false
				return in
			}(),
			want:   Restart,
			reason: "the StatefulSet spec is restart-only",
		},

		"tags without credentials": {
			world: func() Input {
				in := newInput(t, tags)
				in.Credentials = false
				return in
			}(),
			want:   Restart,
			reason: "server_tags is restart-only without a system user",
		},
		"tags on an unknown minor version": {world: func() Input {
			in := newInput(t, tags)
			process := in.Processes["demo-0"]
			process.Version = "2.16.0"
			in.Processes["demo-0"] = process
			return in
		}(), want: Restart, reason: "server_tags is restart-only"},
		"tags on an unresponsive server": {
			world: func() Input {
				in := newInput(t, tags)
				delete(in.Processes, "demo-0")
				return in
			}(),
			want: Reload,
		},
		"tags on an unresponsive server with an unknown minor version": {world: func() Input {
			in := newInput(t, tags)
			delete(in.Processes, "demo-0")
			return edit(in, func(s *observe.Server) { s.StatefulSet.Spec.Template.Spec.Containers[0].Image = "nats:2.14.9" })
		}(), want: Restart, reason: "server_tags is restart-only"},

		"a new JWT of the system account": {world: newInput(t, preload), want: Rewrite},
		"new system account JWT without credentials": {
			world: func() Input {
				in := newInput(t, preload)
				in.Credentials = false
				return in
			}(),
			want: Rewrite,
		},
		"a new JWT of the system account, and tags": {world: newInput(t, preload, tags), want: Reload},
		"a ConfigMap whose labels a user edited": {
			world: func() Input {
				in := newInput(t)
				in.Configs["demo-0"] = false
				return in
			}(),
			want: Rewrite,
		},
		"a configuration that a user edited": {
			world: edit(func() Input {
				in := newInput(t)
				in.Configs["demo-0"] = false
				return in
			}(), func(s *observe.Server) { s.ConfigMap = with(s.ConfigMap, `"pid_file": "`, `"pid_file": "/tmp`) }),
			want: Restart, reason: "pid_file is restart-only",
		},
		"tags that a user edited": {
			world: edit(func() Input {
				in := newInput(t)
				in.Configs["demo-0"] = false
				return in
			}(), func(s *observe.Server) {
				s.ConfigMap = with(s.ConfigMap, `"zone:`, `"zoned:`)
			}),
			want: Reload,
		},
		"a configuration that a user broke": {
			world: edit(func() Input {
				in := newInput(t)
				in.Configs["demo-0"] = false
				return in
			}(), func(s *observe.Server) { s.ConfigMap = with(s.ConfigMap, `{`, `[`) }), want: Restart,
			reason: "the configuration file is restart-only",
		},
		"a configuration that a user deleted": {
			world: edit(newInput(t), func(s *observe.Server) { s.ConfigMap = nil }), want: Rewrite,
		},
		"ConfigMap deleted after a reload": {world: func() Input {
			in := newInput(t, tags).reloadRequested(time.Hour).loaded()
			in.Servers[0].ConfigMap = nil
			return in
		}(), want: Reload},
		"ConfigMap deleted during a reload": {world: func() Input {
			in := newInput(t, tags).reloadRequested(time.Hour)
			in.Servers[0].ConfigMap = nil
			return in
		}(), want: Restart, reason: "ConfigMap demo-0-config does not exist"},
		"ConfigMap deleted and spec changed": {
			world: edit(newInput(t, spec(func(s *v1beta1.NatsClusterSpec) { s.ServerTags = map[string]string{"a": "b"} })),
				func(s *observe.Server) {
					s.ConfigMap = nil
				}), want: Restart, reason: "ConfigMap demo-0-config does not exist",
		},
		"restart interrupted after the ConfigMap write": {
			world: edit(newInput(t, spec(func(s *v1beta1.NatsClusterSpec) { s.ServerTags = nil })),
				func(s *observe.Server) { s.ConfigMap = rendered(t, tags).Servers[0].ConfigMap }), want: Restart,
			reason: "the StatefulSet spec is restart-only",
		},
		"interrupted restart keeps its reason": {world: edit(newInput(t, tags), func(s *observe.Server) {
			s.ConfigMap = toRestart(rendered(t, tags).Servers[0].ConfigMap, "reload failed: no")
		}), want: Restart, reason: "reload failed: no"},
		"reload just requested":           {world: newInput(t, tags).reloadRequested(time.Second), want: Confirm},
		"reload complete":                 {world: newInput(t, tags).reloadRequested(time.Second).loaded(), want: Nothing},
		"reload completed long ago":       {world: newInput(t, tags).reloadRequested(time.Hour).loaded(), want: Nothing},
		"reload at the end of the window": {world: newInput(t, tags).reloadRequested(Window), want: Confirm},
		"reload timed out": {
			world: newInput(t, tags).reloadRequested(Window + time.Second), want: Restart,
			reason: "reload failed: the server did not load its new configuration within three minutes",
		},
		"server unresponsive during a reload": {world: func() Input {
			in := newInput(t, tags).reloadRequested(time.Hour)
			delete(in.Processes, "demo-0")
			return in
		}(), want: Confirm},
		"no server reachable after the window": {
			world: unreachable(t, Window+time.Second, corev1.ConditionTrue), want: Restart,
			reason: "reload failed: the controller cannot reach any server",
		},
		"no server reachable within the Window": {world: unreachable(t, Window, corev1.ConditionTrue), want: Confirm},
		"no server reachable and Pod not ready": {world: unreachable(t, time.Hour, corev1.ConditionFalse), want: Confirm},
		"credentials removed during a reload": {
			world: func() Input {
				in := newInput(t, tags).reloadRequested(time.Second)
				in.Credentials = false
				return in
			}(), want: Nothing,
		},
		"invalid reload timestamp": {
			world: edit(newInput(t, tags).reloadRequested(0), func(s *observe.Server) {
				s.ConfigMap.Annotations[v1beta1.AnnotationReloadSince] = "x"
			}), want: Restart, reason: "reload failed: the server did not load its new configuration within three minutes",
		},
		"system account JWT changed after a reload": {world: func() Input {
			in := newInput(t, tags).reloadRequested(time.Hour).loaded()
			in.Rendered = rendered(t, tags, preload)
			in.Configs["demo-0"] = false
			return in
		}(), want: Rewrite},
		"JWT in the ConfigMap updated after a reload": {world: func() Input {
			in := newInput(t, tags).reloadRequested(time.Hour).loaded()
			in.Rendered = rendered(t, tags, preload)
			return in.reloadRequested(time.Hour)
		}(), want: Confirm},
		"tags changed after a reload": {world: func() Input {
			in := newInput(t, tags).reloadRequested(time.Hour).loaded()
			in.Rendered = rendered(t)
			return in
		}(), want: Reload},
		"version changed after a reload": {world: func() Input {
			in := newInput(t, tags).reloadRequested(time.Hour).loaded()
			in.Rendered = rendered(t, tags, spec(func(s *v1beta1.NatsClusterSpec) { s.Version = "2.15.3" }))
			in.Pods["demo-0"] = false
			return in
		}(), want: Restart, reason: "version 2.15.2 -> 2.15.3 is restart-only"},
	} {
		t.Run(name, func(t *testing.T) {
			got := Decide(tc.world, now).Of("demo-0")
			if got.Need != tc.want || got.Reason != tc.reason {
				t.Errorf("%s (%q), want %s (%q)", got.Need, got.Reason, tc.want, tc.reason)
			}
		})
	}
}

func with(config *corev1.ConfigMap, old, next string) *corev1.ConfigMap {
	out := config.DeepCopy()
	out.Data[render.ConfigKey] = strings.Replace(out.Data[render.ConfigKey], old, next, 1)
	return out
}

func TestOnlyPlannedServersThatExist(t *testing.T) {
	in := newInput(t)
	in.Servers[0].StatefulSet = nil
	in.Servers = append(in.Servers, observe.Server{Name: "demo-2", StatefulSet: &appsv1.StatefulSet{}})
	want := Plan{Changes: []Change{{Server: "demo-1", Need: Nothing}}}
	if diff := cmp.Diff(want, Decide(in, now)); diff != "" {
		t.Errorf("plan (-want +got):\n%s", diff)
	}
}

func TestPlan(t *testing.T) {
	plan := Plan{
		Changes: []Change{
			{Server: "a", Need: Nothing}, {Server: "b", Need: Rewrite}, {Server: "c", Need: Reload},
			{Server: "d", Need: Confirm}, {Server: "e", Need: Restart, Reason: "r"},
		},
	}

	if diff := cmp.Diff([]string{"c", "d"}, plan.Pending()); diff != "" {
		t.Errorf("pending (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(map[string]string{"e": "r"}, plan.Restarts()); diff != "" {
		t.Errorf("restarts (-want +got):\n%s", diff)
	}
}

func TestSilentServerIsNotSaidToWaitForTheKubelet(t *testing.T) {
	in := newInput(t).reloadRequested(time.Hour)
	delete(in.Processes, "demo-0")

	const want = "Waiting for demo-0 to respond and confirm the configuration"
	if got := Decide(in, now).Wait("default").Cause; got != want {
		t.Errorf("cause = %q, want %q", got, want)
	}
}
