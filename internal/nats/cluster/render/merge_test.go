package render_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// patched renders the first server's Pod with the given podTemplate.spec.
func patched(change func(*v1beta1.NatsClusterSpec), json string) (corev1.PodSpec, error) {
	out, err := render.Render(quickstartWith(func(_ *render.Input, spec *v1beta1.NatsClusterSpec) {
		spec.PodTemplate.Spec = patch(json)
		if change != nil {
			change(spec)
		}
	}))
	if err != nil {
		return corev1.PodSpec{}, err
	}
	return out.Servers[0].StatefulSet.Spec.Template.Spec, nil
}

func TestPodTemplateMerge(t *testing.T) {
	cases := map[string]struct {
		patch string
		// want turns the default Pod into the expected result.
		want func(*corev1.PodSpec)
	}{
		"empty": {patch: `{}`, want: func(*corev1.PodSpec) {}},
		"null":  {patch: `null`, want: func(*corev1.PodSpec) {}},
		"placement": {
			patch: `{"nodeSelector":{"disk":"fast"},"tolerations":[{"key":"nats"}],"priorityClassName":"high"}`,
			want: func(s *corev1.PodSpec) {
				s.NodeSelector = map[string]string{"disk": "fast"}
				s.Tolerations = []corev1.Toleration{{Key: "nats"}}
				s.PriorityClassName = "high"
			},
		},
		"affinity replaces the default": {
			patch: `{"affinity":{"nodeAffinity":{}}}`,
			want:  func(s *corev1.PodSpec) { s.Affinity = &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{}} },
		},
		"privileges are left to Pod Security admission": {
			patch: `{"containers":[{"name":"nats","securityContext":{"privileged":true}}]}`,
			want:  func(s *corev1.PodSpec) { s.Containers[0].SecurityContext.Privileged = new(true) },
		},
		"no affinity at all": {patch: `{"affinity":null}`, want: func(s *corev1.PodSpec) { s.Affinity = nil }},
		"extra container is appended": {
			patch: `{"containers":[{"name":"sidecar","image":"busybox"}]}`,
			want: func(s *corev1.PodSpec) {
				s.Containers = append(s.Containers, corev1.Container{Name: "sidecar", Image: "busybox"})
			},
		},
		"the nats container, by name": {
			patch: `{"containers":[{"name":"nats","imagePullPolicy":"Always","env":[{"name":"GOMEMLIMIT","value":"1GiB"}],
			  "ports":[{"containerPort":4222,"hostPort":4222}],"lifecycle":{"postStart":{"sleep":{"seconds":1}}},
			  "startupProbe":{"failureThreshold":10}}]}`,
			want: func(s *corev1.PodSpec) {
				nats := &s.Containers[0]
				nats.ImagePullPolicy = corev1.PullAlways
				nats.Env[0].Value = "1GiB"
				nats.Ports[0].HostPort = 4222
				nats.Lifecycle.PostStart = &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: 1}}
				nats.StartupProbe.FailureThreshold = 10
			},
		},
		"the exporter, and a directive": {
			patch: `{"containers":[{"name":"exporter","args":["-varz"],"resources":{"$patch":"delete"}}]}`,
			want: func(s *corev1.PodSpec) {
				s.Containers[1].Args = []string{"-varz"}
				s.Containers[1].Resources = corev1.ResourceRequirements{}
			},
		},
		"minimum grace period": {
			patch: `{"terminationGracePeriodSeconds":150}`,
			want:  func(s *corev1.PodSpec) { s.TerminationGracePeriodSeconds = ptr.To[int64](150) },
		},
		"the host's network": {
			patch: `{"hostNetwork":true,"dnsPolicy":"ClusterFirstWithHostNet"}`,
			want: func(s *corev1.PodSpec) {
				s.HostNetwork = true
				s.DNSPolicy = corev1.DNSClusterFirstWithHostNet
			},
		},
	}
	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			want, err := patched(nil, `{}`)
			if err != nil {
				t.Fatal(err)
			}
			test.want(&want)

			got, err := patched(nil, test.patch)
			if err != nil {
				t.Fatalf("refused: %v", err)
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("merged Pod (-want +got):\n%s", diff)
			}
		})
	}
}

// An emptyDir that holds the store may be bounded.
func TestPodTemplateCanLimitDataVolume(t *testing.T) {
	got, err := patched(
		func(spec *v1beta1.NatsClusterSpec) { spec.JetStream.VolumeClaimTemplate = nil },
		`{"volumes":[{"name":"data","emptyDir":{"sizeLimit":"1Gi"}}]}`,
	)
	if err != nil {
		t.Fatal(err)
	}
	for _, volume := range got.Volumes {
		if volume.Name == "data" && volume.EmptyDir.SizeLimit.String() == "1Gi" {
			return
		}
	}
	t.Errorf("no bounded data volume in %v", got.Volumes)
}

func TestPodTemplateRefused(t *testing.T) {
	nats := func(fields string) string { return `{"containers":[{"name":"nats",` + fields + `}]}` }
	cases := map[string]struct {
		patch    string
		path     string // below spec.podTemplate.spec
		wantText string
	}{
		"no object": {patch: `[]`, wantText: "not a JSON object"},
		"an unknown field": {
			patch:    `{"containers":[{"name":"nats","imagePullPolicies":"Always"}]}`,
			wantText: `"containers[0].imagePullPolicies"`,
		},
		"a field's wrong case":     {patch: `{"NodeSelector":{}}`, wantText: `"NodeSelector"`},
		"a field's wrong type":     {patch: `{"priority":"high"}`, wantText: "not a valid partial Pod spec"},
		"duplicate field":          {patch: `{"priority":1,"priority":2}`, wantText: "duplicate"},
		"a container with no name": {patch: `{"containers":[{"image":"x"}]}`, wantText: "cannot be merged"},
		"an unknown directive": {
			patch:    `{"containers":[{"name":"nats","$patch":"explode"}]}`,
			wantText: "cannot be merged",
		},
		"never restarted": {patch: `{"restartPolicy":"Never"}`, path: ".restartPolicy", wantText: "Always"},
		"hostname":        {patch: `{"hostname":"x"}`, path: ".hostname", wantText: "StatefulSet"},
		"subdomain":       {patch: `{"subdomain":"x"}`, path: ".subdomain", wantText: "StatefulSet"},
		"deadline": {
			patch:    `{"activeDeadlineSeconds":10}`,
			path:     ".activeDeadlineSeconds",
			wantText: "terminate the servers",
		},
		"ephemeral containers": {
			patch:    `{"ephemeralContainers":[{"name":"x"}]}`,
			path:     ".ephemeralContainers",
			wantText: "template",
		},
		"short grace": {
			patch:    `{"terminationGracePeriodSeconds":149}`,
			path:     ".terminationGracePeriodSeconds",
			wantText: "150",
		},
		"no grace": {
			patch:    `{"terminationGracePeriodSeconds":null}`,
			path:     ".terminationGracePeriodSeconds",
			wantText: "150",
		},
		"the host's DNS": {patch: `{"dnsPolicy":"Default"}`, path: ".dnsPolicy", wantText: "Service names"},
		"the host's network": {
			patch:    `{"hostNetwork":true}`,
			path:     ".dnsPolicy",
			wantText: "ClusterFirstWithHostNet",
		},
		"host network with explicit ClusterFirst": {
			patch:    `{"hostNetwork":true,"dnsPolicy":"ClusterFirst"}`,
			path:     ".dnsPolicy",
			wantText: "ClusterFirstWithHostNet",
		},
		"nats removed": {patch: nats(`"$patch":"delete"`), path: ".containers[nats]", wantText: "removed"},
		"exporter removed": {
			patch:    `{"containers":[{"name":"exporter","$patch":"delete"}]}`,
			path:     ".containers[exporter]",
			wantText: "removed",
		},
		"all containers removed": {patch: `{"containers":null}`, path: ".containers[nats]", wantText: "removed"},
		"image": {
			patch:    nats(`"image":"nats:2.14.0"`),
			path:     ".containers[nats].image",
			wantText: "spec.version",
		},
		"command": {
			patch:    nats(`"command":["nats-server","--config","/x"]`),
			path:     ".containers[nats].command",
			wantText: "configuration",
		},
		"args": {patch: nats(`"args":["--jetstream=false"]`), path: ".containers[nats].args", wantText: "flags"},
		"resources": {
			patch:    nats(`"resources":{"limits":{"memory":"1Gi"}}`),
			path:     ".containers[nats].resources",
			wantText: "spec.resources",
		},
		"no lame duck": {patch: nats(`"lifecycle":null`), path: ".containers[nats].lifecycle", wantText: "stopped"},
		"another preStop": {
			patch:    nats(`"lifecycle":{"preStop":{"exec":{"command":["true"]}}}`),
			path:     ".containers[nats].lifecycle",
			wantText: "stopped",
		},
		"a stop signal": {
			patch:    nats(`"lifecycle":{"stopSignal":"SIGKILL"}`),
			path:     ".containers[nats].lifecycle",
			wantText: "stopped",
		},
		"nats never restarted": {
			patch:    nats(`"restartPolicy":"Never"`),
			path:     ".containers[nats].restartPolicy",
			wantText: "Always",
		},
		"a port renamed": {
			patch:    nats(`"ports":[{"containerPort":8222,"name":"http"}]`),
			path:     ".containers[nats].ports",
			wantText: "8222 as monitor",
		},
		"a port over UDP": {
			patch:    nats(`"ports":[{"containerPort":6222,"protocol":"UDP"}]`),
			path:     ".containers[nats].ports",
			wantText: "6222 as route",
		},
		"a mount removed": {
			patch:    nats(`"volumeMounts":[{"mountPath":"/etc/nats-config","$patch":"delete"}]`),
			path:     ".containers[nats].volumeMounts",
			wantText: "/etc/nats-config",
		},
		"a mount elsewhere": {
			patch:    nats(`"volumeMounts":[{"mountPath":"/data","name":"pid"}]`),
			path:     ".containers[nats].volumeMounts",
			wantText: "/data",
		},
		"a mount over the streams": {
			patch:    nats(`"volumeMounts":[{"mountPath":"/data/jetstream/","name":"mine"}]`),
			path:     ".containers[nats].volumeMounts",
			wantText: "hide",
		},
		"a volume replaced": {
			patch:    `{"volumes":[{"name":"config","configMap":{"name":"mine"}}]}`,
			path:     ".volumes[config]",
			wantText: "replaced",
		},
		"a volume of another kind": {
			patch:    `{"volumes":[{"name":"pid","emptyDir":null,"hostPath":{"path":"/x"}}]}`,
			path:     ".volumes[pid]",
			wantText: "replaced",
		},
		"the PVC's volume": {patch: `{"volumes":[{"name":"data","emptyDir":{}}]}`, path: ".volumes[data]", wantText: "PVC"},
	}

	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			_, err := patched(nil, test.patch)
			var unsupported *render.UnsupportedError
			if !errors.As(err, &unsupported) {
				t.Fatalf("error %v, want an UnsupportedError", err)
			}
			if want := "spec.podTemplate.spec" + test.path; unsupported.Path != want ||
				!strings.Contains(unsupported.Message, test.wantText) {
				t.Errorf("error = %q, want %s and %q", unsupported, want, test.wantText)
			}
		})
	}
}

func TestGenericEphemeralVolumeReplacesEmptyDir(t *testing.T) {
	pod, err := patched(func(s *v1beta1.NatsClusterSpec) { s.JetStream.VolumeClaimTemplate = nil },
		`{"volumes":[{"name":"data","ephemeral":{"volumeClaimTemplate":{"spec":{}}}}]}`)
	if err != nil {
		t.Fatal(err)
	}

	for _, volume := range pod.Volumes {
		if volume.Name == "data" && volume.EmptyDir != nil {
			t.Errorf("the data volume's emptyDir = %+v, want nil", volume.EmptyDir)
		}
		if volume.Name == "data" && volume.Ephemeral == nil {
			t.Errorf("the data volume = %+v, want an ephemeral volume", volume)
		}
	}
}

func TestTerminationGracePeriodFollowsLameDuck(t *testing.T) {
	for _, test := range []struct {
		duration common.WholeDuration
		patch    string
		want     int64 // 0 if the patch is rejected
	}{
		{duration: "30s", patch: `{}`, want: 210},
		{duration: "300s", patch: `{}`, want: 480},
		{duration: "30s", patch: `{"terminationGracePeriodSeconds":60}`, want: 60},
		{duration: "30s", patch: `{"terminationGracePeriodSeconds":59}`, want: 0},
		{duration: "300s", patch: `{"terminationGracePeriodSeconds":300}`, want: 0},
	} {
		pod, err := patched(func(s *v1beta1.NatsClusterSpec) { s.LameDuck.Duration = test.duration }, test.patch)
		got := ptr.Deref(pod.TerminationGracePeriodSeconds, 0)
		if got != test.want {
			t.Errorf("%+v: got %v, want %v", test, got, test.want)
		}
		if failed := err != nil; failed != (test.want == 0) {
			t.Errorf("%+v: err = %v, want an error: %t", test, err, test.want == 0)
		}
	}
}
