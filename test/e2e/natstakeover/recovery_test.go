//go:build linux && e2e

package natstakeover_test

import (
	"encoding/json"
	"fmt"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cli/audit"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/test/cluster/provisioner"
)

// driverKey is a topology key that only one storage driver uses, like that of TopoLVM.
const driverKey = "topology.example.com/node"

// addDriverClass creates a StorageClass whose volumes name their Node only with driverKey, and returns its name.
func (r *release) addDriverClass() string {
	var nodes corev1.NodeList
	r.Must(r.Client.List(r.Context(), &nodes))
	for _, node := range nodes.Items {
		r.kubectl("label", "node", node.Name, "--overwrite", driverKey+"="+node.Name)
	}

	class := &storagev1.StorageClass{
		ObjectMeta:        metav1.ObjectMeta{Name: r.Namespace},
		Provisioner:       provisioner.Name,
		Parameters:        map[string]string{provisioner.ParameterTopologyKey: driverKey},
		VolumeBindingMode: new(storagev1.VolumeBindingWaitForFirstConsumer),
	}
	r.Must(r.Client.Create(r.Context(), class))
	return class.Name
}

// expectAutomaticRecoveryApplies checks that the volumes of addDriverClass still count as local to their Nodes, and
// that nothing would stop the policy. It deletes no Node, because other tests share the cluster.
func (r *release) expectAutomaticRecoveryApplies() {
	g := gomega.NewWithT(r)
	pods, err := r.Pods(r.Context(), r.Namespace, r.cluster)
	r.Must(err)

	for ordinal := range 3 {
		pod := pods[fmt.Sprintf("%s-%d-0", r.cluster, ordinal)]
		pvc := &corev1.PersistentVolumeClaim{}
		r.Must(r.Client.Get(r.Context(), client.ObjectKey{Namespace: r.Namespace, Name: "data-" + pod.Name}, pvc))
		keys := r.kubectl("get", "pv", pvc.Spec.VolumeName, "-o=jsonpath={.spec.nodeAffinity..key}")
		g.Expect(keys).To(gomega.Equal(driverKey), pvc.Name)

		located := localvolume.Locate(r.Context(), r.Client, pvc)
		location, _ := located.Get()
		g.Expect(location.Node).To(gomega.Equal(pod.Spec.NodeName), "%s has %v. %s", pvc.Name, pvc.Annotations, located.Why())
	}

	withoutPolicy := r.auditRecovery()
	g.Expect(withoutPolicy.Problem).To(gomega.ContainSubstring("these PVCs are local to one"), "%+v", withoutPolicy)

	r.kubectl("patch", "natscluster", r.cluster, "--type=merge", `-p={"spec":{"automaticRecovery":{"enabled":true}}}`)
	g.Expect(r.awaitServers(3).Status.AutomaticRecovery.Obstacles).To(gomega.BeEmpty())
	g.Expect(r.auditRecovery()).To(gomega.HaveField("Verdict", audit.Passed))
}

// auditRecovery returns what the plugin's audit says about automatic recovery.
func (r *release) auditRecovery() audit.Result {
	r.Helper()
	command := r.plugin(r.Context(), "audit", "natscluster/"+r.cluster, "-n", r.Namespace, "--output=json")
	command.Stderr = r.Output()
	text, exit := command.Output() // other checks fail, because this is no production cluster

	var report audit.Report
	if err := json.Unmarshal(text, &report); err != nil {
		r.Fatalf("the audit ended with %v, and its report is invalid: %v\n%s", exit, err, text)
	}
	return lists.FirstOrZero(report.Results, func(result audit.Result) bool { return result.Check == "recovery" })
}
