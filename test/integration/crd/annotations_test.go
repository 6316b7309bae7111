//go:build integration

package crd

import (
	"bytes"
	"encoding/json"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/integration/env"
)

func TestAnnotationsWithoutEffectAreAcceptedWithAWarning(t *testing.T) {
	f := env.NewFixture(t, time.Minute)
	f.Create("GarageCluster", "a", "storage: {metadata: {size: 1Gi}, data: {size: 1Gi}}")
	f.Create("GarageBucket", "a", "clusterRef: {name: a}, globalAlias: photos")
	f.Create("NatsCluster", "a", "version: 2.15.2, replicas: 1")
	f.Create("NatsStream", "a", "connectionRef: {name: a}")
	f.Create("HoldfastBackup", "a", "scheduleName: a")

	var warnings bytes.Buffer
	config := rest.CopyConfig(f.Env.Config)
	config.WarningHandler = rest.NewWarningWriter(&warnings, rest.WarningWriterOptions{})
	config.WarningHandlerWithContext = nil
	user, err := client.New(config, client.Options{})
	f.Must(err)
	annotate := func(kind, key string, value any) string {
		warnings.Reset()
		patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"annotations": map[string]any{key: value}}})
		f.Must(err)
		f.Must(user.Patch(t.Context(), f.Object(kind, "a"), client.RawPatch(types.MergePatchType, patch)))
		return warnings.String()
	}

	for _, kind := range []string{"GarageCluster", "NatsCluster", "HoldfastBackup"} { // the policies take a moment
		f.Eventually(func() string { return annotate(kind, "holdfast.dev/probe", time.Now().String()) }).
			Should(gomega.HaveSuffix("The annotation holdfast.dev/probe has no effect.\n"), kind)
	}

	for name, c := range map[string]struct{ kind, key, want string }{
		"request":           {kind: "GarageCluster", key: "garage.rajsingh.info/trigger-snapshot"},
		"shared request":    {kind: "NatsCluster", key: "holdfast.dev/verify"},
		"request, any kind": {kind: "NatsStream", key: "holdfast.dev/reclaim"},
		"record":            {kind: "GarageBucket", key: "garage.rajsingh.info/deletion-pending"},
		"other group":       {kind: "NatsStream", key: "example.com/notholdfast.dev"},
		"typo": {
			kind: "NatsCluster", key: "cluster.nats.mikluko.io/replace-sever",
			want: "Did you mean cluster.nats.mikluko.io/replace-server?",
		},
		"wrong prefix": {
			kind: "GarageCluster", key: "garage.rajsingh.info/verify", want: "Did you mean holdfast.dev/verify?",
		},
		"wrong kind":   {kind: "GarageCluster", key: "garage.rajsingh.info/cycle", want: "It belongs on: GarageNode."},
		"other system": {kind: "NatsStream", key: "garage.rajsingh.info/drain", want: "drain has no effect."},
		"verification of a peer": {
			kind: "GarageCluster", key: "garage.rajsingh.info/verify-redundancy", want: "Use holdfast.dev/verify.",
		},
		"resync of a peer":  {kind: "GarageCluster", key: "garage.rajsingh.info/retry-block-resync", want: "retry-now"},
		"cleanup of a peer": {kind: "GarageBucket", key: "garage.rajsingh.info/cleanup-mpu", want: "spec.lifecycle"},
	} {
		warns := gomega.ContainSubstring(c.want)
		if c.want == "" {
			warns = gomega.BeEmpty()
		}
		f.Expect(annotate(c.kind, c.key, "true")).To(warns, "%s: added", name)
		f.Expect(annotate(c.kind, c.key, "other")).To(warns, "%s: changed", name)
		f.Expect(annotate(c.kind, "example.com/case", name)).To(gomega.BeEmpty(), "%s: kept", name)
		f.Expect(annotate(c.kind, c.key, nil)).To(gomega.BeEmpty(), "%s: removed", name)
	}

	created := f.Build("GarageBucket", "b", "clusterRef: {name: a}, globalAlias: photos")
	created.SetAnnotations(map[string]string{"garage.rajsingh.info/x": "", "garage.rajsingh.info/y": ""})
	f.Must(user.Create(t.Context(), created))
	f.Expect(warnings.String()).
		To(gomega.And(gomega.ContainSubstring("/x has no effect"), gomega.ContainSubstring("/y has no effect")))
}
