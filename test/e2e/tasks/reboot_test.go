//go:build linux && e2e

package tasks_test

import (
	"strings"
	"testing"

	"github.com/onsi/gomega"
)

// The applications write while each Node is off, so every member has something to catch up on.
func TestGuideRebootsEveryNode(t *testing.T) {
	f := startAlone(t, "how-to/node-maintenance.md")
	f.createSampleClusters()
	data := f.newArchive()
	const listPVCs = "kubectl get pvc -o custom-columns=:metadata.name,:metadata.uid"
	pvcs := f.Run(listPVCs)

	for node := range strings.FieldsSeq(f.Run("kubectl get nodes -o 'jsonpath={.items[*].metadata.name}'")) {
		drain := f.Follow(f.page.Section("Drain a Node"), "NODE", node)
		f.Expect(drain).To(gomega.ContainSubstring("Yes: " + node + " can be powered off now."))

		f.Must(f.Cluster.StopNode(f.Context(), node))
		data.useApplications()
		f.Must(f.Cluster.StartNode(f.Context(), node))
		f.Follow(f.page.Section("Reboot the Node"), "NODE", node)
	}

	f.follow("Check the result")
	data.expectIntact()
	f.Expect(f.Run(listPVCs)).To(gomega.Equal(pvcs))
}
