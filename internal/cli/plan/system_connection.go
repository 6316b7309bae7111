package plan

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	authcontroller "github.com/holdfast-dev/holdfast/internal/nats/resources/auth/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

// previewSystemConnection reports a NatsOperator whose accounts would not reach its servers. The report is on the
// NatsOperator if the commit has it, and otherwise on each NatsAccount.
func (p Planner) previewSystemConnection(ctx context.Context, object client.Object) preview.Steps {
	switch object := object.(type) {
	case *natsauth.NatsOperator:
		needsIt := func(account natsauth.NatsAccount) bool {
			return refs.View(&account).Operator() == refs.Of(object) && !p.mayPreload(ctx, &account)
		}
		steps := p.checkSystemConnection(ctx, object)
		if len(steps) > 0 && !slices.ContainsFunc(p.accountsAfterCommit(ctx, object.Namespace), needsIt) {
			steps = nil
		}
		steps.Note(preview.Caution, p.describeChangedConnection(ctx, object))
		return steps
	case *natsauth.NatsAccount:
		operator := &natsauth.NatsOperator{}
		key := refs.View(object).Operator().ObjectKey
		isPlanned := p.commit.find(key, operator) != nil
		err := committed{p.commit}.Get(ctx, key, operator)
		if isPlanned || err != nil { // a tenant may not be allowed to read it
			return nil
		}
		if steps := p.checkSystemConnection(ctx, operator); len(steps) > 0 && !p.mayPreload(ctx, object) {
			return steps
		}
	}
	return nil
}

// checkSystemConnection returns a step if the NatsOperator is known to have no connection of its own after the commit.
func (p Planner) checkSystemConnection(ctx context.Context, operator *natsauth.NatsOperator) preview.Steps {
	lacks := func(action preview.Action, cause string) preview.Steps {
		return preview.Only(action, fmt.Sprintf("%s has accounts but no system connection, so the servers would reject "+
			"their users: %s. Set spec.systemConnectionRef to a NatsConnection for a system user with the preset "+
			"auth-controller.", refs.Of(operator), cause))
	}

	id, isNamed := refs.SystemConnectionOf(operator)
	if !isNamed {
		controllers, _ := p.Session.Operators(ctx)
		controller, isKnown := kube.FindOperator(controllers, kube.AuthController, operator.Namespace)
		program, err := authcontroller.NewProgram(controller.Args)
		if err != nil {
			return unknownSettings(controller, err)
		}

		id.ObjectKey = program.Auth.SystemConnection
		switch {
		case !isKnown && p.isConnectedByDefault(ctx, operator):
			return nil
		case !isKnown:
			return lacks(preview.Caution, "it names none, and no auth controller with a default was found")
		case id.Name == "":
			return lacks(preview.Blocked, "it names none, and the auth controller has no default")
		}
	}

	connection := &natsv1beta1.NatsConnection{}
	err := committed{p.commit}.Get(ctx, id.ObjectKey, connection)
	switch {
	case apierrors.IsNotFound(err):
		return lacks(preview.Blocked, id.String()+" does not exist")
	case err != nil:
		return nil
	}

	if other, found := p.operatorOf(ctx, connection); found && other != refs.Of(operator) {
		return lacks(preview.Blocked, fmt.Sprintf("%s logs in to the servers of %s", id, other))
	}
	return p.checkServersOf(ctx, connection)
}

// isConnectedByDefault reports whether the status shows that the auth controller has a default for the NatsOperator.
func (p Planner) isConnectedByDefault(ctx context.Context, operator *natsauth.NatsOperator) bool {
	stored := &natsauth.NatsOperator{}
	if err := p.Session.Get(ctx, client.ObjectKeyFromObject(operator), stored); err != nil {
		return false
	}
	connected := meta.FindStatusCondition(stored.Status.Conditions, natsauth.ConditionConnected)
	return stored.Spec.SystemConnectionRef.Name == "" &&
		(connected == nil || connected.Reason != natsauth.ReasonNoSystemConnection)
}

// operatorOf returns the NatsOperator of the system user whose credentials a connection uses.
func (p Planner) operatorOf(ctx context.Context, connection *natsv1beta1.NatsConnection) (id refs.ID, found bool) {
	var users natsauth.NatsUserList
	_ = committed{p.commit}.List(ctx, &users, client.InNamespace(connection.Namespace)) // the planned users remain
	secret := connection.Spec.Credentials.SecretKeyRef.Name
	for _, user := range users.Items {
		if secret == "" || keys.CredentialsOf(&user).Name != secret {
			continue
		}

		target := refs.AccountTarget(&user, user.Spec.AccountRef)
		account := refs.EmptyAccount(target.Kind)
		if err := (committed{p.commit}).Get(ctx, target.ObjectKey, account); err == nil {
			return refs.View(account).Operator(), true
		}
	}
	return id, false
}

// checkServersOf notices manifests that were moved to another namespace without the address in their connection.
func (p Planner) checkServersOf(ctx context.Context, connection *natsv1beta1.NatsConnection) preview.Steps {
	for _, named := range connect.ClustersAt(connect.Servers(connection)) {
		own := client.ObjectKey{Namespace: connection.Namespace, Name: named.Name}
		if named != own && p.commit.creates(ctx, own, &natscluster.NatsCluster{}) {
			return preview.Only(preview.Caution, fmt.Sprintf("Its system connection %s names a Service in namespace %s, but "+
				"this change creates NatsCluster %s. If that cluster is meant, use the host %s.%s.svc.",
				connection.Name, named.Namespace, own, own.Name, own.Namespace))
		}
	}
	return nil
}

// describeChangedConnection explains what follows if a NatsOperator that has reached servers gets another connection.
func (p Planner) describeChangedConnection(ctx context.Context, operator *natsauth.NatsOperator) string {
	stored := &natsauth.NatsOperator{}
	_ = p.Session.Get(ctx, client.ObjectKeyFromObject(operator), stored) // a new one has reached no server
	next, isNamed := refs.SystemConnectionOf(operator)
	isSame := stored.Spec.SystemConnectionRef == operator.Spec.SystemConnectionRef
	if isSame || len(stored.Status.SystemConnections) == 0 || (isNamed && hasUsed(stored, next.ObjectKey)) {
		return ""
	}
	return changedSystemConnection
}

const changedSystemConnection = "The system connection changes. Unless it reaches the same servers, revocations stay " +
	"incomplete until you give up the earlier servers with the annotation " + natsauth.AnnotationAcceptRevocationLoss + "."

// hasUsed reports whether the status of a NatsOperator lists the connection.
func hasUsed(operator *natsauth.NatsOperator, connection client.ObjectKey) bool {
	return slices.ContainsFunc(operator.Status.SystemConnections, func(known natsauth.SystemConnection) bool {
		return known.Namespace == connection.Namespace && known.Name == connection.Name
	})
}

// accountsAfterCommit returns the stored NatsAccounts that the user may list, and the planned ones.
func (p Planner) accountsAfterCommit(ctx context.Context, namespace string) []natsauth.NatsAccount {
	var stored natsauth.NatsAccountList
	p.Session.ListVisible(ctx, &stored, namespace)
	return append(stored.Items, allPlanned[natsauth.NatsAccount](p.commit)...)
}

// mayPreload reports whether servers can get an account that was never distributed from a NatsAccountTrust.
func (p Planner) mayPreload(ctx context.Context, account *natsauth.NatsAccount) bool {
	var stored natsv1beta1.NatsAccountTrustList
	p.Session.ListVisible(ctx, &stored, account.Namespace)

	trusts := slices.Concat(stored.Items, allPlanned[natsv1beta1.NatsAccountTrust](p.commit))
	return !refs.View(account).WasPushed() && slices.ContainsFunc(trusts, func(trust natsv1beta1.NatsAccountTrust) bool {
		return slices.Contains(refs.Targets(&trust), refs.Of(account))
	})
}

// allPlanned returns the commit's objects of one kind, in all namespaces.
func allPlanned[T any](c commit) (found []T) {
	for _, object := range c.objects {
		if planned, isSameKind := any(object).(*T); isSameKind {
			found = append(found, *planned)
		}
	}
	return found
}
