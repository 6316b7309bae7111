package status

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/risks"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/bucket"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// Resources counts the objects of one kind, such as streams or buckets.
type Resources struct {
	Kind  string `json:"kind"`
	Total int    `json:"total"`
	Ready int    `json:"ready"`
	// Problems has each object that is not ready, waits for something or has a risky setting.
	Problems []Problem `json:"problems,omitempty"`
	// Origins has the lag and the last contact of each mirror and source.
	Origins []string `json:"origins,omitempty"`
}

// A Problem describes an object that is not ready or waits for something.
type Problem struct {
	Name    string       `json:"name"`
	Ready   bool         `json:"ready"`
	Message string       `json:"message"`
	Waits   common.Waits `json:"waits,omitempty"`
	// Failure is set for a consumer whose application fails. Message is empty if that is its only problem.
	Failure *Failure `json:"failure,omitempty"`

	links links
}

// notCounted are the kinds that appear as clusters, members or backups.
var notCounted = regexp.MustCompile(`^Holdfast|(Cluster|Node)$`)

// passive are the kinds that need not have a status. They appear only if they wait for something, or have a warning.
var passive = regexp.MustCompile(`(Grant|Trust)$`)

// AddResources counts the other Holdfast objects.
func (r *Report) AddResources(ctx context.Context, s *kube.Session) error {
	none := func(*unstructured.Unstructured) bool { return false }
	return r.addResources(ctx, s, kube.Kinds(), trustedAccounts(ctx, s), none)
}

// AddProblems is AddResources for the objects that use the report's clusters, and only for the kinds with a problem.
// It warns of the other objects that are not ready, because a connection can reach a cluster by any address.
func (r *Report) AddProblems(ctx context.Context, s *kube.Session) error {
	kinds := slices.DeleteFunc(kube.Kinds(), func(kind schema.GroupVersionKind) bool {
		return !slices.ContainsFunc(r.Clusters, func(c Cluster) bool { return c.serves(kind.Group) })
	})

	r.isAboutClusters = true
	all := newReferences(s)
	others := map[*Cluster][]string{}
	trusted := trustedAccounts(ctx, s)
	recordAndSkipUnrelated := func(object *unstructured.Unstructured) bool {
		root := all.root(ctx, object)
		if slices.ContainsFunc(r.Clusters, func(c Cluster) bool { return all.leadsTo(ctx, root, &c) }) {
			return false
		}

		for i, c := range r.Clusters {
			if c.Namespace != object.GetNamespace() || !c.serves(object.GroupVersionKind().Group) {
				continue
			}
			if problem(*object, trusted) != "" {
				others[&r.Clusters[i]] = append(others[&r.Clusters[i]], object.GetKind()+" "+object.GetName())
			}
		}
		return true
	}

	err := r.addResources(ctx, s, kinds, trusted, recordAndSkipUnrelated)
	for c, names := range others {
		c.Warnings = append(c.Warnings, fmt.Sprintf("Not ready, but not known to use this cluster: %s. For the causes, "+
			"run: kubectl holdfast status -n %s", msgfmt.Names(names), c.Namespace))
	}

	r.Resources = slices.DeleteFunc(r.Resources, func(kind Resources) bool { return len(kind.Problems) == 0 })
	return err
}

func (r *Report) addResources(
	ctx context.Context, s *kube.Session, kinds []schema.GroupVersionKind, trusted accountSet,
	skip func(*unstructured.Unstructured) bool,
) error {
	for _, kind := range kinds {
		if notCounted.MatchString(kind.Kind) {
			continue
		}

		objects, err := kube.List(ctx, s, kind, client.InNamespace(s.Namespace))
		objects = slices.DeleteFunc(objects, func(object unstructured.Unstructured) bool {
			isSilent := passive.MatchString(kind.Kind) && len(kube.StatusOf(object).Waits) == 0 && warningOf(object) == ""
			if isSilent {
				return true
			}
			return skip(&object)
		})

		switch {
		case apierrors.IsForbidden(err):
			r.Denied = append(r.Denied, kind.Kind)
		case err != nil && !meta.IsNoMatchError(err):
			return err
		case len(objects) > 0:
			r.Resources = append(r.Resources, count(kind.Kind, objects, trusted))
		}
	}
	return nil
}

func count(kind string, objects []unstructured.Unstructured, trusted accountSet) Resources {
	found := Resources{Kind: kind, Total: len(objects), Origins: origins(objects)}
	for _, object := range objects {
		why := problem(object, trusted)
		waits := kube.StatusOf(object).Waits
		if why == "" {
			found.Ready++
		}

		causes := lists.FlatMap(operationsOf(waits), func(operation Operation) []string { return operation.Causes })
		message := cmp.Or(msgfmt.Clauses(causes), why, warningOf(object))
		if failure := failureOf(object); message != "" || failure != nil {
			found.Problems = append(found.Problems, Problem{
				Name: client.ObjectKeyFromObject(&object).String(), Ready: why == "", Message: message, Waits: waits,
				Failure: failure, links: linksOf(object),
			})
		}
	}
	return found
}

// warningOf returns what the owner of a ready object must know, or "".
func warningOf(object unstructured.Unstructured) string {
	for _, kind := range []string{garagev1beta1.ConditionQuotaAvailable, garagev1beta1.ConditionPermissionsConfigured} {
		if found := conditionIn(object, kind); found.Status == metav1.ConditionFalse {
			return found.Message
		}
	}
	if object.GetKind() == garagev1beta1.KindGarageBucket {
		return describeLastingUploads(object)
	}
	if object.GetKind() == garagev1beta1.KindGarageReferenceGrant {
		return describeImplicitTargets(object)
	}
	return msgfmt.Clauses(risks.OfStream(&object))
}

// describeImplicitTargets gives a GarageReferenceGrant without spec.to its equivalent.
func describeImplicitTargets(grant unstructured.Unstructured) string {
	if _, isSet, _ := unstructured.NestedFieldNoCopy(grant.Object, "spec", "to"); isSet {
		return ""
	}
	return "Without spec.to it shares every GarageBucket of its namespace, and a rebuild would refuse it. " +
		"Its equivalent is to: " + garagev1beta1.ImplicitGrantTargets
}

// describeLastingUploads describes a GarageBucket's unfinished uploads, unless a rule would remove abandoned ones.
func describeLastingUploads(object unstructured.Unstructured) string {
	typed := kube.Typed[garagev1beta1.GarageBucket](&object)
	if bucket.AbortRule(typed) != "" {
		return ""
	}
	return bucket.DescribeUploads(typed)
}

func conditionIn(object unstructured.Unstructured, kind string) metav1.Condition {
	return condition(kube.StatusOf(object).Conditions, kind)
}

// An accountSet returns a set of NatsAccounts. It reads them when it is first called.
type accountSet func() map[client.ObjectKey]bool

// trustedAccounts has the accounts whose JWT a NatsCluster preloads from a NatsAccountTrust.
func trustedAccounts(ctx context.Context, s *kube.Session) accountSet {
	return sync.OnceValue(func() map[client.ObjectKey]bool {
		var trusts natsv1beta1.NatsAccountTrustList
		s.ListVisible(ctx, &trusts, s.Namespace)
		accounts := map[client.ObjectKey]bool{}
		preloaded := preloadedTrusts(ctx, s)
		for _, trust := range trusts.Items {
			if trust.Status.JWT != "" && preloaded[client.ObjectKeyFromObject(&trust)] {
				accounts[trust.Spec.AccountRef.KeyFrom(trust.Namespace)] = true
			}
		}
		return accounts
	})
}

// preloadedTrusts returns the NatsAccountTrusts that a NatsCluster refers to.
func preloadedTrusts(ctx context.Context, s *kube.Session) map[client.ObjectKey]bool {
	var clusters natscluster.NatsClusterList
	s.ListVisible(ctx, &clusters, s.Namespace)
	trusts := map[client.ObjectKey]bool{}
	for _, cluster := range clusters.Items {
		refs := ptr.Deref(cluster.Spec.Auth, natscluster.Auth{}).AccountTrustRefs
		for _, remote := range cluster.Spec.LeafRemotes {
			refs = append(refs, remote.LocalAccountTrustRef)
		}
		for _, ref := range refs {
			trusts[ref.KeyFrom(cluster.Namespace)] = true
		}
	}
	return trusts
}

// problem returns why the object cannot be used, or "". A NatsAccount is Ready as soon as it is signed, but servers
// refuse its users until they have the JWT. Servers get the system account's JWT from their configuration, and can
// get the JWTs of trusted accounts in the same way.
func problem(object unstructured.Unstructured, trusted accountSet) string {
	ready := conditionIn(object, "Ready")
	if ready.Status != metav1.ConditionTrue {
		return cmp.Or(ready.Message, "no status yet")
	}
	if observed := kube.StatusOf(object).ObservedGeneration; observed < object.GetGeneration() {
		return "The controller has not processed the latest spec."
	}

	_, sent, _ := unstructured.NestedFieldNoCopy(object.Object, "status", "distribution")
	if sent || object.GetKind() != natsauth.KindNatsAccount {
		return ""
	}

	preloaded := trusted()
	if !preloaded[client.ObjectKeyFromObject(&object)] {
		return strings.TrimSpace("The account is signed, but was never distributed to a server. " +
			conditionIn(object, natsauth.ConditionDistributed).Message)
	}
	return ""
}

// origins describes the lag and the last contact of each mirror and source.
func origins(objects []unstructured.Unstructured) (found []string) {
	for _, object := range objects {
		var server natsjetstream.ServerStatus
		fields, _, _ := unstructured.NestedMap(object.Object, "status", "server")
		_ = runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &server) // validated by the CRD
		for _, origin := range server.Origins {
			state := fmt.Sprintf("lag %d", origin.Lag)
			if origin.LastContact != nil {
				state += ", last contact " + origin.LastContact.UTC().Format(time.RFC3339)
			} else if !ptr.Deref(origin.Connected, false) {
				state = "no contact"
			}
			found = append(found, fmt.Sprintf("%s from %s: %s", client.ObjectKeyFromObject(&object), origin.Name, state))
		}
	}
	return found
}
