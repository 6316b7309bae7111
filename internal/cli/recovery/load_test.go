package recovery

import (
	"strings"
	"testing"

	"github.com/onsi/gomega"
	"k8s.io/cli-runtime/pkg/resource"

	"github.com/holdfast-dev/holdfast/internal/cli/input"
)

func TestLoadNamesEveryBadDocument(t *testing.T) {
	g := gomega.NewWithT(t)
	load := func(documents ...string) error {
		stdin := strings.NewReader(strings.Join(documents, "\n---\n"))
		read, err := input.Read(t.Context(), resource.FilenameOptions{Filenames: []string{"-"}}, stdin, "")
		g.Expect(err).NotTo(gomega.HaveOccurred())
		return (&Recovery{}).Load(read)
	}

	g.Expect(load(
		"{apiVersion: backup.holdfast.dev/v1alpha1, kind: HoldfastBackup, metadata: {generateName: a-}}",
		"{apiVersion: garage.rajsingh.info/v1beta1, kind: GarageCluster, metadata: {name: a}, spec: {replicas: 3}}",
		"{apiVersion: example.com/v1, kind: Application, metadata: {name: a}, spec: 7}",
	)).To(gomega.Succeed())

	g.Expect(load(
		"{apiVersion: backup.holdfast.dev/v1alpha1, kind: HoldfastBackupSchedule, metadata: {name: a}, spec: 7}",
		"{apiVersion: jetstream.nats.mikluko.io/v1beta1, kind: NatsStrem, metadata: {name: b}}",
		"{apiVersion: v1, kind: Secret, metadata: {generateName: c-}}",
	)).To(gomega.MatchError("STDIN:1: HoldfastBackupSchedule a: spec has a value of the wrong type (number); " +
		"STDIN:3: NatsStrem b: jetstream.nats.mikluko.io/v1beta1 has no such kind; " +
		"STDIN:5: Secret: metadata.name is required, because an apply cannot use generateName"))
}
