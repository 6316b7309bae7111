package plan

import (
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupv1alpha1 "github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

// findUnjudged returns an Unknown step for a change that no preview covers, so that it cannot pass as harmless.
func (p Planner) findUnjudged(object *Object, accepted client.Object) (steps preview.Steps) {
	if object.stored == nil {
		if movesData(accepted) {
			steps.Note(preview.Unknown, "The data that it would write or move is not predicted. To see it first, set "+
				"spec.dryRun.")
		}
		return steps
	}

	unjudged := lists.Filter(object.fields, func(field string) bool {
		return isInSpec(field) && !p.judges(object.stored, accepted, field)
	})
	if len(unjudged) > 0 {
		steps.Note(preview.Unknown, "The effect of changing "+msgfmt.Names(unjudged)+" is not predicted. After you "+
			"apply it, check the status.")
	}
	return steps
}

// movesData reports whether creating the object starts work on existing data.
func movesData(object client.Object) bool {
	switch object := object.(type) {
	case *backupv1alpha1.HoldfastRestore:
		return !object.Spec.DryRun
	case *backupv1alpha1.HoldfastCopy:
		return !object.Spec.DryRun
	case *natsjetstream.NatsClusterEvacuation:
		return !ptr.Deref(object.Spec.DryRun, false)
	}
	return false
}

// judges reports whether a preview covers the edit of a spec field. For a kind that is not listed, none does.
func (p Planner) judges(stored, edited client.Object, field string) bool {
	isUnder := func(paths ...string) bool {
		return slices.ContainsFunc(paths, func(path string) bool { return strings.HasPrefix(field, "spec."+path) })
	}

	switch edited := edited.(type) {
	case *natscluster.NatsCluster: // logins that are not in spec.staticAuth cannot be compared
		return !isUnder("extraConfig.inline.accounts", "extraConfig.inline.authorization")
	case *v1beta2.GarageCluster:
		return !edited.IsHandle()
	case *garagev1beta1.GarageNode, *garagev1beta1.GarageBucket, *garagev1beta1.GarageKey,
		*natsauth.NatsOperator, *natsauth.NatsSystemAccount, *natsauth.NatsAccount, *natsauth.NatsUser,
		*natsjetstream.NatsStream, *natsjetstream.NatsConsumer, *natsjetstream.NatsKeyValue,
		*natsjetstream.NatsObjectStore:
		return true
	case *natsv1beta1.NatsConnection: // previewConnection has its own Unknown step
		return true
	case *natsv1beta1.NatsOperatorTrust, *natsv1beta1.NatsAccountTrust:
		return p.hasClusterThatUses(edited)
	case *natsv1beta1.NatsReferenceGrant, *garagev1beta1.GarageReferenceGrant:
		return !isUnder("limits.") || !lowers(stored, edited, field)
	case *backupv1alpha1.HoldfastBackupSchedule:
		return isUnder("retention.keep", "schedule", "timeZone", "suspend", "verification")
	case *natsjetstream.NatsBalancer, *natsjetstream.NatsSystemBalancer:
		return isUnder("interval")
	}
	return false
}

// hasClusterThatUses reports whether the input has a NatsCluster that refers to the trust, and so previews its edit.
func (p Planner) hasClusterThatUses(trust client.Object) bool {
	return slices.ContainsFunc(allPlanned[natscluster.NatsCluster](p.commit), func(cluster natscluster.NatsCluster) bool {
		return slices.ContainsFunc(referencesOfCluster(&cluster), func(r reference) bool {
			key := r.KeyFrom(cluster.Namespace)
			return key == client.ObjectKeyFromObject(trust) && reflect.TypeOf(r.target) == reflect.TypeOf(trust)
		})
	})
}

// lowers reports whether the edit lowers a limit, or sets one that was unset.
func lowers(stored, edited client.Object, field string) bool {
	limitOf := func(object client.Object) (limit resource.Quantity, isSet bool) {
		fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(object) // an API type always converts
		limit, err := resource.ParseQuantity(flatten(fields)[field])
		return limit, err == nil
	}

	before, wasSet := limitOf(stored)
	after, isSet := limitOf(edited)
	return isSet && (!wasSet || after.Cmp(before) < 0)
}
