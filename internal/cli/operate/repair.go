package operate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/repair"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

// Repair returns the request that rebuilds the damaged state of a member.
func Repair(ctx context.Context, s *kube.Session, ref string, o Options) (*Request, error) {
	cluster, member, err := status.FindMember(ctx, s, ref)
	if err != nil {
		return nil, err
	}

	r := &Request{
		Cluster:      cluster,
		Title:        "Repair " + member.Name,
		Confirmation: Yes,
		Outcome:      member.Name + " is repaired.",
	}
	if o.Cancel {
		r.Title = "Cancel the repair of " + member.Name
		r.Confirmation = NoConfirmation
		r.Outcome = "The repair is cancelled."
	}

	if nats, ok := cluster.Object.(*v1beta1.NatsCluster); ok {
		return r.repairServer(nats, member.Name, o)
	}
	if node, ok := member.Object.(*garagev1beta1.GarageNode); ok {
		return r.repairGarageNode(node, o)
	}
	return nil, fmt.Errorf("%w: %s cannot be repaired with this command", ErrRefused, member.Name)
}

func (r *Request) repairServer(cluster *v1beta1.NatsCluster, name string, o Options) (*Request, error) {
	active := isRepairing(cluster)
	switch {
	case o.Cancel && !active:
		return nil, nothingToCancel(r.Cluster, name)
	case o.Cancel:
		r.Effect = "The repair restarts no further server. Files that it has set aside stay on the volume."
		r.Done = func(c *status.Cluster) (bool, error) { return !isRepairing(c.Object.(*v1beta1.NatsCluster)), nil }
		return r.setAnnotationPatch(cluster, fields{v1beta1.AnnotationRepairServer: v1beta1.CancelRequest}), nil
	case active:
		return nil, fmt.Errorf("%w: a repair is in progress; wait for it, or cancel it with --cancel", ErrRefused)
	case r.Cluster.Health == status.Healthy && len(replicas.Entries(cluster.Status)) == 0:
		return nil, &AlreadyDoneError{
			Cluster: r.Cluster,
			Message: "The status reports no damage on " + name + ". To look for some, use verify.",
		}
	}

	covered, tokens, err := selectDamage(cluster, name, o.Keep)
	if scans := examinations(r.Cluster); err != nil && len(scans) > 0 {
		return nil, fmt.Errorf("%w: %s. Repeat the command when that has ended", ErrRefused, scans[0].Cause)
	}
	if err != nil {
		return nil, err
	}

	annotated := cluster.DeepCopy()
	metav1.SetMetaDataAnnotation(&annotated.ObjectMeta, v1beta1.AnnotationRepairServer, name)
	annotated.Annotations[v1beta1.AnnotationAcceptKeptReplica] = tokens
	r.Preview = annotated
	r.Loss = damage.ChosenLoss(annotated)
	r.Effect = "The operator restarts the server with the damaged files set aside, and it copies a kept replica. " +
		"When the replicas agree, a second restart deletes those files. If the volume has no room for them, and two " +
		"other replicas are verified, the first restart does."
	r.Done = func(c *status.Cluster) (bool, error) {
		now := c.Object.(*v1beta1.NatsCluster)
		for _, d := range replicas.Entries(now.Status) {
			wasUnlisted := replicas.EntryOf(annotated.Status.DamagedStreams, d.GroupReference).ID == ""
			isFurtherDamage := wasUnlisted && !replicas.IsSuspected(d) && slices.Contains(d.Damaged, name)
			isRequested := slices.Contains(covered, d.GroupReference) || isFurtherDamage
			if !isRepairing(now) && isRequested {
				return false, fmt.Errorf("%w: damage remains; see the NatsCluster's events: %s", ErrRefused, d.Message)
			}
		}
		starting := slices.ContainsFunc(c.Members, func(m status.Member) bool { return !m.Ready })
		return !isRepairing(now) && (!starting || len(now.Status.DamagedStreams) > 0), nil
	}
	return r.setAnnotationPatch(cluster, fieldsOf(repair.Request(name, tokens))), nil
}

// selectDamage returns the groups that a request covers, and the value of accept-kept-replica.
func selectDamage(
	cluster *v1beta1.NatsCluster, name string, keep []string,
) ([]v1beta1.GroupReference, string, error) {
	var covered []v1beta1.GroupReference
	var tokens, fuller []string
	why := "the status reports no damage on " + name
	for _, d := range replicas.Entries(cluster.Status) {
		all := slices.Concat(d.Damaged, d.Intact)
		kept := slices.IndexFunc(all, func(server string) bool {
			return (server != name || len(all) == 1) && replicas.CanKeep(d, server) &&
				(slices.Contains(keep, server) || slices.Contains(keep, damage.Keep(cluster, d, server).Token))
		})

		needsChoice := replicas.NeedsChoice(d.Reason) && slices.Contains(all, name)
		switch {
		case needsChoice && kept < 0:
			why = wait.Describe(damage.Wait(cluster, d))
		case needsChoice:
			covered = append(covered, d.GroupReference)
			tokens = append(tokens, damage.Keep(cluster, d, all[kept]).Token)
		case !slices.Contains(d.Damaged, name):
		case !replicas.IsSuspected(d):
			covered = append(covered, d.GroupReference)
		case len(d.Intact) > 0:
			covered = append(covered, d.GroupReference)
			fuller = append(fuller, damage.Keep(cluster, d, d.Intact[0]).Token)
		}
	}

	implied := lists.Filter(tokens, func(token string) bool { return !slices.Contains(keep, token) })
	if len(implied) > 1 {
		return nil, "", fmt.Errorf("%w: %d streams need a choice; pass --keep ID:SERVER for each, as the status shows",
			ErrRefused, len(implied))
	}
	if len(covered) == 0 {
		return nil, "", fmt.Errorf("%w: %s", ErrRefused, why)
	}
	return covered, strings.Join(slices.Concat(tokens, fuller), ","), nil
}

func isRepairing(cluster *v1beta1.NatsCluster) bool {
	return cluster.Status.Repair != nil || metav1.HasAnnotation(cluster.ObjectMeta, v1beta1.AnnotationRepairServer)
}
