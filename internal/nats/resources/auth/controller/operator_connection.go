package controller

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/resolver"
)

// The limits of status.systemConnections.
const (
	maxConnections = 16
	maxServerIDs   = 8
)

// tokenDigestLength is the length of the digests in the tokens of accept-revocation-loss.
const tokenDigestLength = 8

// gateEarlierServers waits for the user to give up the servers of an earlier system connection, or to return to them.
var gateEarlierServers = wait.Gate{Name: "EarlierServersRetired", Reason: v1beta1.ReasonSystemConnectionChanged}

// addConnection is the remedy for a NatsOperator without a system connection.
var addConnection = wait.Do("Create a NatsConnection for a system user with the preset auth-controller, and name it " +
	"in the NatsOperator's spec.systemConnectionRef")

func keyOf(connection v1beta1.SystemConnection) client.ObjectKey {
	return client.ObjectKey{Namespace: connection.Namespace, Name: connection.Name}
}

// indexOfConnection returns a connection's position in status.systemConnections, or -1.
func indexOfConnection(operator *v1beta1.NatsOperator, key client.ObjectKey) int {
	return slices.IndexFunc(operator.Status.SystemConnections, func(connection v1beta1.SystemConnection) bool {
		return keyOf(connection) == key
	})
}

// leftBehind returns the entries for servers that the system connection no longer reaches, because the reference or
// the NatsConnection's URLs have changed. Those servers may have the NatsOperator's accounts, and get no revocations.
func leftBehind(operator *v1beta1.NatsOperator, servers *resolver.Servers) []v1beta1.SystemConnection {
	return lists.Filter(operator.Status.SystemConnections, func(earlier v1beta1.SystemConnection) bool {
		return !servers.Continues(earlier.ServerIDs)
	})
}

// checkLeftBehind returns a problem if an earlier connection reached other servers.
func checkLeftBehind(operator *v1beta1.NatsOperator, servers *resolver.Servers) error {
	earlier := leftBehind(operator, servers)
	if len(earlier) == 0 {
		return nil
	}

	return resource.Blocked(gateEarlierServers.Closedf(
		"The system connection reaches none of the servers that NatsConnection %s reached before, "+
			"so they miss revocations.", msgfmt.Names(namesOf(earlier)))).
		With(wait.Do("If the change was a mistake, restore the NatsOperator's spec.systemConnectionRef or the "+
			"NatsConnection's spec.servers"),
			acceptRevocationLoss(operator, earlier).Remedy("If those servers are retired or have only restarted, continue"))
}

func namesOf(connections []v1beta1.SystemConnection) []string {
	nameOf := func(connection v1beta1.SystemConnection) string { return keyOf(connection).String() }
	return lists.Unique(lists.Map(connections, nameOf))
}

// acceptRevocationLoss returns a consent whose token also identifies the servers, so that an annotation that stays on
// the NatsOperator does not give up later ones.
func acceptRevocationLoss(operator *v1beta1.NatsOperator, earlier []v1beta1.SystemConnection) consent.Consent {
	tokens := lists.Map(earlier, func(connection v1beta1.SystemConnection) string {
		return keyOf(connection).String() + "/" + digest.Of(connection.ServerIDs)[:tokenDigestLength]
	})
	return consent.Consent{
		On:    operator,
		Key:   v1beta1.AnnotationAcceptRevocationLoss,
		Token: strings.Join(tokens, ","),
		List:  true,
		Loss: lists.Map(namesOf(earlier), func(name string) loss.Item {
			return loss.Whole("later revocations on the earlier servers of NatsConnection", name)
		}),
	}
}

// resolveConnection returns a problem if spec.systemConnectionRef is denied, or its target is missing.
func (o *operatorRun) resolveConnection(ctx context.Context) error {
	id, isNamed := refs.SystemConnectionOf(o.operator)
	if !isNamed {
		return nil
	}
	return refs.Resolve(ctx, o.Client, o.operator, id, &natsv1beta1.NatsConnection{})
}

// reportConnection sets Connected and status.systemConnections.
func (o *operatorRun) reportConnection(ctx context.Context) (err error) {
	if len(o.operator.Status.SigningKeys) == 0 {
		return nil
	}
	signers := o.signers
	if len(signers) == 0 {
		signers, err = o.keys.Listed(ctx, o.operator, o.operator.Status.SigningKeys)
	}
	if err != nil {
		setUnknown(o.Session, v1beta1.ConditionConnected, v1beta1.ReasonUnobserved, "See the Ready condition.")
		return resource.IgnoreProblem(err)
	}

	connection := o.rosters.connectionOf(o.operator)
	link := o.openLink(ctx, o.operator, signers, indexOfConnection(o.operator, connection) >= 0)
	problem := link.err
	if problem == nil {
		if err := o.recordConnection(ctx, link.servers); err != nil {
			return err
		}
		o.unrevoked.noteHome(ctx, o.operator, link.servers)
		problem = checkLeftBehind(o.operator, link.servers)
	}

	if problem == nil {
		o.SetCondition(v1beta1.ConditionConnected, true, v1beta1.ReasonConnected,
			fmt.Sprintf("NatsConnection %s reaches servers that trust the NATS operator.", connection))
		return nil
	}

	reason := resource.ReasonOf(problem)
	o.SetCondition(v1beta1.ConditionConnected, false, reason, problem.Error())
	retryIf(o.Session, link.err != nil && link.isConfigured())
	operation := wait.Operation{Name: "Distribution"}
	if reason == v1beta1.ReasonSystemConnectionChanged {
		o.AddWaits(operation.Waits(resource.WaitOf(problem))...)
	} else if !link.isConfigured() && o.needsConnection(ctx) { // the accounts report a connection that fails
		o.AddWaits(operation.Waits(resource.WaitOf(problem).With(addConnection))...)
	}
	return nil
}

// needsConnection reports whether the NatsOperator has an account that servers cannot preload.
func (o *operatorRun) needsConnection(ctx context.Context) bool {
	accounts, _ := refs.ListAccounts(ctx, o.Client, refs.To(refs.Of(o.operator))) // the accounts also report it
	return slices.ContainsFunc(accounts, func(view refs.Account) bool {
		return view.Status.PublicKey != "" && !o.isOnlyPreloaded(ctx, view)
	})
}

// isOnlyPreloaded reports whether servers can preload an account's JWT, as they do for the system account and from a
// NatsAccountTrust, and no system connection has ever reached the account.
func (r *shared) isOnlyPreloaded(ctx context.Context, view refs.Account) bool {
	var trusts natsv1beta1.NatsAccountTrustList
	_ = r.cache.List(ctx, &trusts, refs.To(view.ID())) // the caller's wait stands if this fails
	return (view.IsSystem || len(trusts.Items) > 0) && !view.WasPushed()
}

// recordConnection updates status.systemConnections with the servers of the current connection. It keeps the earlier
// connections to other servers until the user gives them up.
func (o *operatorRun) recordConnection(ctx context.Context, servers *resolver.Servers) error {
	key := servers.Connection()
	current := v1beta1.SystemConnection{Namespace: key.Namespace, Name: key.Name}
	current.ServerIDs = servers.Fingerprint(maxServerIDs)
	earlier := leftBehind(o.operator, servers)
	accepted := acceptRevocationLoss(o.operator, earlier)
	status := &o.operator.Status
	if !accepted.Given() {
		earlier = earlier[max(len(earlier)+1-maxConnections, 0):]
		status.SystemConnections = slices.Concat(earlier, []v1beta1.SystemConnection{current})
		return nil
	}

	status.SystemConnections = []v1beta1.SystemConnection{current}
	if err := o.SaveStatus(ctx); err != nil {
		return err
	}
	o.Events.Discard(o.operator, nil, "the annotation "+accepted.Key+" permits it", accepted.Loss)
	return nil
}
