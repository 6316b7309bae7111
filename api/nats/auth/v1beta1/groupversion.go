// Package v1beta1 defines the auth.nats.mikluko.io API group: NATS operators, accounts and users.
// +kubebuilder:object:generate=true
// +groupName=auth.nats.mikluko.io
package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// GroupVersion is the group and version of every kind in this package.
var GroupVersion = schema.GroupVersion{Group: "auth.nats.mikluko.io", Version: "v1beta1"}

// Kind names used in references and grants.
const (
	KindNatsOperator      = "NatsOperator"
	KindNatsSystemAccount = "NatsSystemAccount"
	KindNatsAccount       = "NatsAccount"
	KindNatsUser          = "NatsUser"
)

const (
	// AnnotationGeneratedFor marks a generated seed Secret with its object, for example account/orders.
	AnnotationGeneratedFor = "auth.nats.mikluko.io/generated-for"
	// AnnotationGeneratedBy is the UID of the object that generated a seed Secret.
	AnnotationGeneratedBy = "auth.nats.mikluko.io/generated-by"
	// AnnotationSecretUID is a records Secret's own UID. A restored copy has another one.
	AnnotationSecretUID = "auth.nats.mikluko.io/secret-uid"
	// AnnotationAcceptKeyLoss lets a resource start with other keys, which invalidates everything that the earlier ones
	// signed.
	//   - On: NatsOperator, NatsSystemAccount, NatsAccount
	//   - Value: The identity of the earlier object of the same name
	AnnotationAcceptKeyLoss = "auth.nats.mikluko.io/accept-key-loss"
	// AnnotationAcceptHistoryLoss accepts that credentials without a record stay valid, which clears the HistoryLost
	// condition. It can discard revocations that the controller has not yet read from the servers.
	//   - On: The resource that reports HistoryLost
	//   - Value: The value in the condition's message
	AnnotationAcceptHistoryLoss = "auth.nats.mikluko.io/accept-history-loss"
	// AnnotationAcceptStreamAccessLoss allows the deletion of an account that may have streams. The streams stay on the
	// servers.
	//   - On: NatsAccount
	//   - Value: The NatsAccount's name
	AnnotationAcceptStreamAccessLoss = "auth.nats.mikluko.io/accept-stream-access-loss"
	// AnnotationAcceptRevocationLoss gives up the servers of an earlier system connection. If they still run, they keep
	// accepting the users and accounts that are revoked after the change. It also lets a deleted NatsOperator,
	// NatsSystemAccount, system connection or user of that connection go before the accounts and users are revoked.
	//   - On: NatsOperator
	//   - Value: The value in the NatsOperator's status.waits
	AnnotationAcceptRevocationLoss = "auth.nats.mikluko.io/accept-revocation-loss"
	// AnnotationForceUnencryptedCallout allows an auth callout without an xkey, whose requests other clients and the
	// streams of the account can capture.
	//   - On: NatsAccount
	//   - Value: The NatsAccount's name
	AnnotationForceUnencryptedCallout = "auth.nats.mikluko.io/force-unencrypted-callout"
	// AnnotationDeletionPending is the UID of a resource whose deletion can be cancelled by applying its manifest.
	AnnotationDeletionPending = "auth.nats.mikluko.io/deletion-pending"
	// FinalizerDelete keeps a NatsAccount until its NatsOperator records the deletion.
	FinalizerDelete = "auth.nats.mikluko.io/delete"
	// FinalizerRevoke keeps a NatsUser until its keys are revoked and its clients are disconnected.
	FinalizerRevoke = "auth.nats.mikluko.io/revoke"
	// FinalizerRevocation keeps a NatsOperator, its NatsSystemAccount and its NatsConnection until their accounts and
	// users are deleted and revoked.
	FinalizerRevocation = "auth.nats.mikluko.io/revocation"
)

// AddToScheme registers the kinds of this package with scheme.
func AddToScheme(scheme *runtime.Scheme) error {
	scheme.AddKnownTypes(GroupVersion,
		&NatsOperator{}, &NatsOperatorList{},
		&NatsSystemAccount{}, &NatsSystemAccountList{},
		&NatsAccount{}, &NatsAccountList{},
		&NatsUser{}, &NatsUserList{},
	)
	metav1.AddToGroupVersion(scheme, GroupVersion)
	return nil
}
