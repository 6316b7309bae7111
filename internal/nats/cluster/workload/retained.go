package workload

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/nats-io/nkeys"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/storage"
)

// foreignPVCs returns the PVCs that a new server would start on but that are not the cluster's. When the whole cluster
// is created on existing PVCs, those of additional servers count too, because its quorum may depend on them.
func foreignPVCs(out render.Output, servers observe.Servers) []string {
	if len(out.Servers[0].StatefulSet.Spec.VolumeClaimTemplates) == 0 {
		return nil
	}

	recreated := len(servers.Existing()) == 0 && slices.ContainsFunc(servers, func(s observe.Server) bool {
		return planned(out, s.Name) && (s.PVC != nil || s.OtherPVC != nil)
	})
	var names []string
	for _, server := range servers {
		if server.OtherPVC != nil && (recreated || planned(out, server.Name)) {
			names = append(names, server.OtherPVC.Name)
		}
	}
	return names
}

// withSystemAccount extends the adoption command in the wait of failed, so that it also records the system account
// on PVCs that do not show theirs.
func withSystemAccount(failed outcome.Outcome, out render.Output, servers observe.Servers) outcome.Outcome {
	const key = v1beta1.AnnotationSystemAccount
	showsAccount := func(s observe.Server) bool { return s.OtherPVC != nil && s.OtherPVC.Annotations[key] != "" }
	if len(foreignPVCs(out, servers)) == 0 || len(out.Servers) == 1 || slices.ContainsFunc(servers, showsAccount) {
		return failed
	}

	account := out.Servers[0].StatefulSet.Spec.VolumeClaimTemplates[0].Annotations[key]
	conflict := step.First(failed.Waits...)
	if conflict.Gate != apply.GateNames {
		return failed
	}

	adopt := &conflict.Remedies[len(conflict.Remedies)-1]
	written := "without spec.auth"
	if account != "" {
		adopt.Command = append(adopt.Command, key+"="+account)
		written = "under system account " + account
	}

	adopt.Text = "Adopt only PVCs that were written " + written + ", or the servers refuse to start (if their store " +
		"check is off or skipped, they delete every stream). " + adopt.Text
	adopt.Loss = loss.Loss{loss.Whole("the streams of", "another system account")}
	return step.Block(conflict)
}

// checkSystemAccount blocks reusing PVCs written under another system account. The meta group stores its state under
// that account and deletes every stream without it. A standalone server has no meta group, and package trust checks
// existing servers.
func checkSystemAccount(in Input, servers observe.Servers) wait.Wait {
	const key = v1beta1.AnnotationSystemAccount
	templates := in.Rendered.Servers[0].StatefulSet.Spec.VolumeClaimTemplates
	if len(servers.Existing()) > 0 || len(in.Rendered.Servers) == 1 || len(templates) == 0 {
		return wait.Wait{}
	}

	wants := templates[0].Annotations[key]
	var unmarked []client.Object
	for _, server := range servers {
		pvc := server.PVC
		if pvc == nil || server.PVCTerminating() || !planned(in.Rendered, server.Name) {
			continue
		}

		switch pvc.Annotations[key] {
		case wants: // written under the same account
		case "":
			unmarked = append(unmarked, pvc)
		default:
			return step.GateSupported.Closedf("Retained PVC %s was written under system account %s, and a different "+
				"account would delete every stream", pvc.Name, pvc.Annotations[key]).With(
				wait.EditSpec("Name that account in spec.staticAuth, or reference a NatsOperatorTrust with it in spec.auth"),
			).With(otherWays(pvc.Annotations[key])...)
		}
	}

	if len(unmarked) == 0 {
		return wait.Wait{}
	}

	mark := consent.Consent{Key: key, Token: wants, Loss: loss.Loss{loss.Whole("the streams on", "those PVCs")}}
	return step.GateSupported.Closedf("Retained PVC %s is not marked as written under system account %s, and a "+
		"different account would delete every stream", unmarked[0].GetName(), wants).With(
		wait.EditSpec("Remove spec.auth or the static systemAccount if the data was written without it"),
		mark.RemedyFor("If the account is correct, mark the PVCs", unmarked...))
}

// otherWays returns what else a user can do about a volume of the given system account.
func otherWays(account string) []wait.Remedy {
	if !nkeys.IsValidPublicAccountKey(account) {
		return []wait.Remedy{step.StartEmpty}
	}
	return []wait.Remedy{step.StartEmpty, wait.Do("If the seeds were not restored, and no running NatsCluster uses " +
		"the new ones, first delete the NatsOperator, its " +
		"accounts and users, and their new seed and records Secrets, because an identity cannot change. Then restore the " +
		"old Secrets and apply the manifests again").Discarding(loss.Whole("the new seeds of", "the NatsOperator"))}
}

// checkSurplusPVCs blocks recreating a cluster with fewer servers than retained PVCs. The surplus PVCs may have the
// only replica of a stream, and the meta group still counts their servers.
func checkSurplusPVCs(in Input, servers observe.Servers) wait.Wait {
	if len(servers.Existing()) > 0 || len(in.Rendered.Servers) == 1 ||
		len(in.Rendered.Servers[0].StatefulSet.Spec.VolumeClaimTemplates) == 0 {
		return wait.Wait{}
	}

	var retained []string
	neededReplicas := 0
	for _, server := range servers {
		mayHaveData := server.PVC != nil && !server.PVCTerminating() && !server.Removed()
		if !planned(in.Rendered, server.Name) && mayHaveData {
			retained = append(retained, server.PVC.Name)
			neededReplicas = server.Ordinal + 1 // servers are sorted by ordinal
		}
	}

	if len(retained) == 0 {
		return wait.Wait{}
	}

	return gateRemovable.Closedf("spec.replicas is %d, but retained PVCs of additional servers (%s) may have the only "+
		"replica of a stream", len(in.Rendered.Servers), msgfmt.Names(retained)).With(
		wait.EditSpec(fmt.Sprintf("Set spec.replicas to %d, and scale down once the cluster is Settled", neededReplicas)))
}

// checkRetainedPVCs blocks creating a cluster on PVCs of another StorageClass, or beside PVCs that it would not use and
// that a later replacement would delete. PVCs that are too small are expanded.
func checkRetainedPVCs(in Input, servers observe.Servers) wait.Wait {
	if len(servers.Existing()) > 0 {
		return wait.Wait{}
	}

	for _, wanted := range in.Rendered.Servers {
		server := servers.Get(wanted.Name)
		templates := wanted.StatefulSet.Spec.VolumeClaimTemplates
		if server.PVC == nil || server.PVCTerminating() {
			continue
		}
		if len(templates) == 0 {
			return gateReplaceable.Closedf("Retained PVC %s may have streams, but the servers would not use it",
				server.PVC.Name).With(wait.EditSpec("Remove the ephemeral storage from the spec"), step.StartEmpty)
		}

		hasClass := server.PVC.Spec.StorageClassName
		wantsClass := templates[0].Spec.StorageClassName
		isUnchanged := ptr.Equal(wantsClass, apply.RequestedClaim(*server.PVC).Spec.StorageClassName)
		differs := hasClass != nil && wantsClass != nil && *hasClass != *wantsClass
		if differs && !isUnchanged && !storage.IsRecordedEquivalent(server.PVC, wantsClass) {
			return gateReplaceable.Closedf("Retained PVC %s has StorageClass %q, but spec.jetstream.volumeClaimTemplate "+
				"requests %q", server.PVC.Name, *hasClass, *wantsClass).With(
				wait.EditSpec("Set the template to the PVC's StorageClass"), step.StartEmpty)
		}
	}
	return wait.Wait{}
}

// checkDomain blocks renaming the JetStream domain of existing servers, which would ignore each other. Only a
// recreated NatsCluster gets that past the CRD.
func checkDomain(in Input, servers observe.Servers) wait.Wait {
	wants := in.wantedMode().domain()
	if wants == "" || in.NeverReady {
		return wait.Wait{}
	}

	for _, server := range servers.Existing() {
		config, _ := in.runningMode(server)
		if has := config.domain(); has != "" && has != wants {
			return step.GateSupported.Closedf("spec.jetstream.domain is %s, but %s has the domain %s and would ignore the "+
				"restarted servers", wants, server.Name, has).With(wait.EditSpec("Restore the domain"))
		}
	}
	return wait.Wait{}
}

func (c modeConfig) domain() string {
	var jetstream struct{ Domain string }
	if c.JetStream != nil {
		_ = json.Unmarshal(*c.JetStream, &jetstream) // an invalid value names no domain
	}
	return jetstream.Domain
}
