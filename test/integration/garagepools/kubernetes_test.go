//go:build integration

package garagepools

import (
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
)

// terminationRounds is how long a deleted Pod keeps running, which gives the operator time to make a mistake.
const terminationRounds = 3

func (f *fixture) pods() []corev1.Pod {
	var list corev1.PodList
	f.Must(f.Client.List(f.Context(), &list, client.InNamespace(f.Namespace),
		client.HasLabels{v1beta2.LabelNodeLocalPool}))
	return list.Items
}

func (f *fixture) daemonSets() []appsv1.DaemonSet {
	var list appsv1.DaemonSetList
	f.Must(f.Client.List(f.Context(), &list, client.InNamespace(f.Namespace)))
	return list.Items
}

// expectExclusiveMounts fails the test if two Pods can run on one Node, or one can run without a claim.
func (f *fixture) expectExclusiveMounts() {
	f.Helper()
	mounted := map[string]string{}
	for _, pod := range f.pods() {
		if len(pod.Spec.SchedulingGates) > 0 {
			continue
		}
		node := steadystate.TargetNode(&pod)
		if other := mounted[node]; other != "" {
			f.Fatalf("Pods %s and %s can both mount the disks of Node %s", other, pod.Name, node)
		}

		mounted[node] = pod.Name
		if !strings.Contains(f.marks(slices.Index(f.hosts, node)), "claim") {
			f.Fatalf("Pod %s can run on Node %s without a claim", pod.Name, node)
		}
	}
}

// runKubernetes stands in for the DaemonSet controller, the scheduler and the kubelets. Unlike the real controller, it
// replaces a terminating Pod immediately, so only the scheduling gate keeps the two apart.
func (f *fixture) runKubernetes() {
	pods := f.pods()
	wanted := map[string]bool{}
	for _, set := range f.daemonSets() {
		var nodes corev1.NodeList
		f.Must(f.Client.List(f.Context(), &nodes, client.MatchingLabels(set.Spec.Template.Spec.NodeSelector)))

		for _, node := range nodes.Items {
			exists := false
			for _, pod := range pods {
				if metav1.IsControlledBy(&pod, &set) && steadystate.TargetNode(&pod) == node.Name && pod.DeletionTimestamp == nil {
					wanted[pod.Name] = true
					exists = true
				}
			}

			if !exists {
				f.Must(f.Client.Create(f.Context(), steadystate.DaemonPod(&set, node.Name)))
			}
		}
	}

	for _, pod := range pods {
		f.advancePod(&pod, wanted[pod.Name])
	}
	f.completeTasks()
}

func (f *fixture) advancePod(pod *corev1.Pod, wanted bool) {
	switch i := slices.Index(f.hosts, steadystate.TargetNode(pod)); {
	case pod.DeletionTimestamp != nil:
		f.terminating[pod.Name]++
		if f.terminating[pod.Name] >= terminationRounds {
			f.garage.Stop(i)
			f.Must(f.Client.Delete(f.Context(), pod, client.GracePeriodSeconds(0)))
		}
	case !wanted:
		f.Must(f.Client.Delete(f.Context(), pod))
	case pod.Spec.NodeName == "" && len(pod.Spec.SchedulingGates) == 0 && f.hosts[i] != f.unschedulable:
		f.garage.Start(i)
		f.Must(steadystate.StartDaemonPod(f.Context(), f.Client, pod, fmt.Sprint("10.0.0.", i+1)))
	}
}

func (f *fixture) completeTasks() {
	var list corev1.PodList
	f.Must(f.Client.List(f.Context(), &list, client.InNamespace(f.Namespace)))

	for _, pod := range list.Items {
		switch {
		case pod.Status.Phase == corev1.PodSucceeded:
			continue
		case steadystate.IsRoutineTask(&pod) && pod.DeletionTimestamp != nil:
			f.Must(f.Client.Delete(f.Context(), &pod, client.GracePeriodSeconds(0)))
			continue
		case steadystate.IsRoutineTask(&pod):
			pod.Status = steadystate.TaskSucceeded(&pod, "")
		case pod.Annotations[v1beta2.AnnotationListing] != "":
			found := diskscan.Contents{Blocks: f.garage.Blocks(slices.Index(f.hosts, pod.Spec.NodeName))}
			pod.Status = steadystate.TaskSucceeded(&pod, found.Encode())
		default:
			continue
		}
		f.Must(f.Client.Status().Update(f.Context(), &pod))
	}
}

// collectGarbage deletes what the garbage collector would delete after the GarageCluster, except for GarageNodes.
func (f *fixture) collectGarbage() {
	for _, kind := range []client.Object{
		&appsv1.DaemonSet{}, &corev1.ConfigMap{}, &corev1.Secret{}, &corev1.Service{}, &policyv1.PodDisruptionBudget{},
	} {
		f.Must(f.Client.DeleteAllOf(f.Context(), kind, client.InNamespace(f.Namespace),
			client.HasLabels{v1beta2.LabelCluster}))
	}
}
