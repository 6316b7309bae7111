//go:build integration

package apply_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

func (f *fixture) kinds() map[string]client.Object {
	return map[string]client.Object{
		"ConfigMap": f.configMap(), "Secret": f.secret(), "Service": f.service(), "StatefulSet": f.statefulSet(),
		"PodDisruptionBudget": f.budget(), "NetworkPolicy": f.networkPolicy(),
	}
}

func TestApplyIsIdempotent(t *testing.T) {
	for kind := range (&fixture{owner: &corev1.ConfigMap{}}).kinds() {
		t.Run(kind, func(t *testing.T) {
			f := newFixture(t)
			desired := f.kinds()[kind]
			before := desired.DeepCopyObject()
			f.expectApply(desired, wantWrite)
			if diff := cmp.Diff(before, desired); diff != "" {
				t.Error("Apply modified its argument:", diff)
			}
			f.expectNoOp(desired)

			got := live(f, desired)
			want := []metav1.OwnerReference{{
				APIVersion: "v1", Kind: "ConfigMap", Name: f.owner.Name, UID: f.owner.UID,
				Controller: new(true), BlockOwnerDeletion: new(true),
			}}

			if diff := cmp.Diff(want, got.GetOwnerReferences()); diff != "" {
				t.Error("owner references:", diff)
			}
			if sum := got.GetAnnotations()[digest]; len(sum) != 16 {
				t.Errorf("digest is %q", sum)
			}

			// Managed fields written by an apply must work like those converted from a Create.
			labels := desired.GetLabels()
			delete(labels, "test.holdfast.dev/part")
			f.expectApply(desired, wantWrite)
			f.expectNoOp(desired)
			if _, stays := live(f, desired).GetLabels()["test.holdfast.dev/part"]; stays {
				t.Error("a label that is no longer rendered was kept")
			}
		})
	}
}

func TestCreatedSecretNeedsNoSecondWrite(t *testing.T) {
	f := newFixture(t)
	desired := f.secret()
	must.Succeed(f, f.CreateSecret(t.Context(), f.owner, desired))
	if requests := f.writes + f.reads + f.liveReads; requests != 1 {
		t.Errorf("requests = %d, want 1", requests)
	}
	f.expectNoOp(desired)
	if err := f.CreateSecret(t.Context(), f.owner, desired); !apierrors.IsAlreadyExists(err) {
		t.Errorf("err = %v, want AlreadyExists", err)
	}

	// Another client's edit is still noticed, and a key that is no longer rendered is still removed.
	edited := live(f, desired)
	edited.Data["key"] = []byte("other")
	must.Succeed(f, f.user.Update(t.Context(), edited))
	if same, err := f.Matches(f.owner, desired, edited); same || err != nil {
		t.Errorf("Matches = %t, %v after an edit, want false", same, err)
	}
	delete(desired.Data, "drop")
	f.expectApply(desired, wantWrite)
	f.expectNoOp(desired)
	if diff := cmp.Diff(desired.Data, live(f, desired).Data); diff != "" {
		t.Error(diff)
	}
}

func TestApplyFollowsTheRendering(t *testing.T) {
	f := newFixture(t)
	desired := f.statefulSet()
	f.expectApply(desired, wantWrite)

	desired.Spec.Template.Spec.Containers[0].Image = "nats:2.15.4"
	desired.Spec.Template.Spec.Containers[0].Env = desired.Spec.Template.Spec.Containers[0].Env[:1]
	desired.Spec.Template.Spec.Containers = desired.Spec.Template.Spec.Containers[:1]
	f.expectApply(desired, wantWrite)
	f.expectNoOp(desired)

	containers := live(f, desired).Spec.Template.Spec.Containers
	if len(containers) != 1 {
		t.Fatalf("len(containers) = %v, want 1: %+v", len(containers), containers)
	}
	if containers[0].Image != "nats:2.15.4" {
		t.Errorf(`containers[0].Image = %q, want "nats:2.15.4"`, containers[0].Image)
	}
	if len(containers[0].Env) != 1 {
		t.Errorf("len(containers[0].Env) = %v, want 1: %+v", len(containers[0].Env), containers[0].Env)
	}
}

func TestApplyRevertsDrift(t *testing.T) {
	for name, change := range map[string]func(*appsv1.StatefulSet){
		"zero to another value": func(s *appsv1.StatefulSet) { s.Spec.Replicas = new(int32(2)) },
		"false to true": func(s *appsv1.StatefulSet) {
			s.Spec.Template.Spec.AutomountServiceAccountToken = new(true)
		},
		"field removed": func(s *appsv1.StatefulSet) { s.Spec.Template.Spec.AutomountServiceAccountToken = nil },
		"label changed": func(s *appsv1.StatefulSet) { s.Labels["test.holdfast.dev/part"] = "mine" },
		"every label changed": func(s *appsv1.StatefulSet) {
			s.Labels = map[string]string{"test.holdfast.dev/app": "x", "test.holdfast.dev/part": "y"}
		},
		"every label removed": func(s *appsv1.StatefulSet) { s.Labels = nil },
		"owner reference":     func(s *appsv1.StatefulSet) { s.OwnerReferences[0].BlockOwnerDeletion = new(false) },
		"digest removed":      func(s *appsv1.StatefulSet) { s.Annotations = nil },
		"quantity changed": func(s *appsv1.StatefulSet) {
			delete(s.Spec.Template.Spec.Containers[0].Resources.Limits, corev1.ResourceCPU)
		},
		"item removed": func(s *appsv1.StatefulSet) {
			s.Spec.Template.Spec.Containers[0].Env = s.Spec.Template.Spec.Containers[0].Env[:1]
		},
		"item changed": func(s *appsv1.StatefulSet) { s.Spec.Template.Spec.Containers[0].Env[0].Value = "x" },
		"container removed": func(s *appsv1.StatefulSet) {
			s.Spec.Template.Spec.Containers = s.Spec.Template.Spec.Containers[:1]
		},
		"port's name": func(s *appsv1.StatefulSet) { s.Spec.Template.Spec.Containers[0].Ports[0].Name = "x" },
		"atomic list extended": func(s *appsv1.StatefulSet) {
			s.Spec.Template.Spec.Tolerations = append(s.Spec.Template.Spec.Tolerations,
				corev1.Toleration{Key: "x", Operator: corev1.TolerationOpExists})
		},
		"argument added": func(s *appsv1.StatefulSet) {
			s.Spec.Template.Spec.Containers[0].Args = append(s.Spec.Template.Spec.Containers[0].Args, "-DV")
		},
	} {
		for _, after := range []string{"creation", "apply"} {
			t.Run(name+" after "+after, func(t *testing.T) {
				f := newFixture(t)
				desired := f.statefulSet()
				if after == "apply" {
					desired.Spec.Template.Spec.Containers[0].Image = "nats:2.15.2"
					f.expectApply(desired, wantWrite)
					desired.Spec.Template.Spec.Containers[0].Image = "nats:2.15.3"
				}

				f.expectApply(desired, wantWrite)
				want := live(f, desired)

				edited := want.DeepCopy()
				change(edited)
				must.Succeed(f, f.user.Update(t.Context(), edited))
				f.expectApply(desired, wantWrite)
				f.expectNoOp(desired)

				got := live(f, desired)
				if diff := cmp.Diff(want.Spec, got.Spec); diff != "" {
					t.Error("spec:", diff)
				}
				if diff := cmp.Diff(want.Labels, got.Labels); diff != "" {
					t.Error("labels:", diff)
				}
				if diff := cmp.Diff(want.OwnerReferences, got.OwnerReferences); diff != "" {
					t.Error("owner references:", diff)
				}
			})
		}
	}
}

func TestApplyRevertsAddedIngressRule(t *testing.T) {
	f := newFixture(t)
	desired := f.networkPolicy()
	f.expectApply(desired, wantWrite)
	edited := live(f, desired)
	edited.Spec.Ingress = append(edited.Spec.Ingress, networkingv1.NetworkPolicyIngressRule{})
	must.Succeed(f, f.user.Update(t.Context(), edited))

	f.expectApply(desired, wantWrite)
	f.expectNoOp(desired)
	if rules := live(f, desired).Spec.Ingress; len(rules) != 2 {
		t.Errorf("rules are %+v", rules)
	}
}

func TestApplyLeavesAdditionsAlone(t *testing.T) {
	type statefulSet = appsv1.StatefulSet
	mesh := corev1.Container{
		Name: "mesh", Image: "mesh:1", TerminationMessagePath: "/m", TerminationMessagePolicy: "File",
		ImagePullPolicy: "Always",
	}

	for name, c := range map[string]struct {
		change func(*statefulSet)
		stays  func(*statefulSet) bool
	}{
		"label": {
			change: func(s *statefulSet) { s.Labels["mine"] = "x" },
			stays:  func(s *statefulSet) bool { return s.Labels["mine"] == "x" },
		},
		"annotation": {
			change: func(s *statefulSet) { s.Annotations["mine"] = "x" },
			stays:  func(s *statefulSet) bool { return s.Annotations["mine"] == "x" },
		},
		"defaulted field": {
			change: func(s *statefulSet) { s.Spec.RevisionHistoryLimit = new(int32(3)) },
			stays:  func(s *statefulSet) bool { return *s.Spec.RevisionHistoryLimit == 3 },
		},
		"container in front": {
			change: func(s *statefulSet) {
				s.Spec.Template.Spec.Containers = slices.Insert(s.Spec.Template.Spec.Containers, 0, mesh)
			},
			stays: func(s *statefulSet) bool {
				return slices.ContainsFunc(s.Spec.Template.Spec.Containers, func(c corev1.Container) bool {
					return c.Image == mesh.Image
				})
			},
		},
		"order": {
			change: func(s *statefulSet) { slices.Reverse(s.Spec.Template.Spec.Containers) },
			stays:  func(*statefulSet) bool { return true },
		},
	} {
		for _, after := range []string{"creation", "apply"} {
			t.Run(name+" after "+after, func(t *testing.T) {
				f := newFixture(t)
				desired := f.statefulSet()
				f.expectApply(desired, wantWrite)

				if after == "apply" {
					desired.Spec.Template.Spec.Containers[0].Image = "nats:2.15.4"
					f.expectApply(desired, wantWrite)
				}
				edited := live(f, desired)
				c.change(edited)

				must.Succeed(f, f.user.Update(t.Context(), edited))
				f.expectNoOp(desired)

				desired.Spec.Template.Spec.Containers[1].Image = "exporter:2"
				f.expectApply(desired, wantWrite)
				f.expectNoOp(desired)
				if got := live(f, desired); !c.stays(got) {
					t.Errorf("the next apply removed the user's change: %+v", got)
				}
			})
		}
	}
}
