package plan

import (
	"slices"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

func TestEditWithoutAPreviewIsUnknown(t *testing.T) {
	for name, tc := range map[string]struct {
		kind, before, after, field string
		isUnknown                  bool
	}{
		"a token's Secret":      {kind: "GarageAdminToken", field: "spec.secretTemplate.name", isUnknown: true},
		"a token's label":       {kind: "GarageAdminToken", field: "metadata.labels.a"},
		"a trust":               {kind: "NatsOperatorTrust", field: "spec.operatorJWT", isUnknown: true},
		"a balancer's moves":    {kind: "NatsBalancer", field: "spec.moves.placement", isUnknown: true},
		"a backup's source":     {kind: "HoldfastBackupSchedule", field: "spec.sources.nats[0].x", isUnknown: true},
		"a backup's retention":  {kind: "HoldfastBackupSchedule", field: "spec.retention.keepLast"},
		"a stream's subjects":   {kind: "NatsStream", field: "spec.subjects[0]"},
		"logins in extraConfig": {kind: "NatsCluster", field: "spec.extraConfig.inline.accounts.a", isUnknown: true},
		"an external Garage": {
			kind: "GarageCluster", after: "connectTo: {adminApiEndpoint: a}", field: "spec.connectTo.adminApiEndpoint",
			isUnknown: true,
		},
		"a higher limit": {
			kind: "NatsReferenceGrant", before: "limits: {maxUsers: 2}", after: "limits: {maxUsers: 10}",
			field: "spec.limits.maxUsers",
		},
		"a lower limit": {
			kind: "NatsReferenceGrant", before: "limits: {accountDiskStorage: 1Gi}", after: "limits: {accountDiskStorage: 9Mi}",
			field: "spec.limits.accountDiskStorage", isUnknown: true,
		},
	} {
		object := &Object{stored: tenantObject(t, tc.kind, "spec: {"+tc.before+"}"), fields: []string{tc.field}}

		steps := Planner{}.findUnjudged(object, tenantObject(t, tc.kind, "spec: {"+tc.after+"}"))

		if got := steps.Has(preview.Unknown); got != tc.isUnknown {
			t.Errorf("%s: steps = %v, want Unknown to be %t", name, steps, tc.isUnknown)
		}
	}
}

func TestNewRestoreIsUnknownUnlessItIsADryRun(t *testing.T) {
	for spec, want := range map[string][]preview.Action{"": {preview.Unknown}, "dryRun: true": nil} {
		steps := Planner{}.findUnjudged(&Object{}, tenantObject(t, "HoldfastRestore", "spec: {"+spec+"}"))

		got := lists.Map(steps, func(step preview.Step) preview.Action { return step.Action })
		if !slices.Equal(got, want) {
			t.Errorf("%q: actions = %v, want %v", spec, got, want)
		}
	}
}
