package env

import (
	_ "embed"
	"strings"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// What MutateObjects changes.
const (
	// AdmittedClass is the StorageClass of the first PVC template.
	AdmittedClass = "chosen"
	// AdmittedRegistry is the prefix of every image in a StatefulSet or Job.
	AdmittedRegistry = "mirror.example/"
)

//go:embed admission.yaml
var mutations string

// MutateObjects makes admission change the namespace's StatefulSets, Jobs, Pods, PVCs and ServiceMonitors, as
// admission.yaml describes. It returns once the last of those policies is in effect.
func (f *Fixture) MutateObjects() {
	f.Helper()
	f.MutateObjectsWith("")
}

// MutateObjectsWith is MutateObjects with further policies, in which NAMESPACE stands for the namespace.
func (f *Fixture) MutateObjectsWith(policies string) {
	f.Helper()
	values := strings.NewReplacer("NAMESPACE", f.Namespace, "CLASS", AdmittedClass, "REGISTRY", AdmittedRegistry)
	for _, object := range Decode(f.TB, []byte(values.Replace(policies+mutations))) {
		served, err := f.Client.RESTMapper().RESTMapping(object.GroupVersionKind().GroupKind())
		f.Must(err)
		object.SetGroupVersionKind(served.GroupVersionKind)
		f.Must(f.Client.Create(f.Context(), object))
	}

	f.Eventually(func() (string, error) {
		set := probeStatefulSet(f.Namespace)
		err := f.Client.Create(f.Context(), set, client.DryRunAll)
		return set.Spec.Template.Spec.Containers[0].Image, err
	}).Should(gomega.HavePrefix(AdmittedRegistry))
}

func probeStatefulSet(namespace string) *appsv1.StatefulSet {
	labels := map[string]string{"app": "probe"}
	claim := corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: "data", Labels: labels}}
	claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}

	return &appsv1.StatefulSet{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "probe"},
		Spec: appsv1.StatefulSetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "probe", Image: "probe"}}},
			},
			VolumeClaimTemplates: []corev1.PersistentVolumeClaim{claim},
		},
	}
}
