// Package pendingrevocation reports credentials that stay valid after their resource is gone.
//
// A condition disappears with its resource, and no event can be created in a namespace that is being deleted. Each
// credential therefore gets a ConfigMap in the operator's namespace. The operator deletes it if it can complete the
// revocation later, or if nothing is left of the servers. Otherwise, the administrator revokes the credential by hand
// and then deletes the ConfigMap.
package pendingrevocation

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/redact"
)

const (
	// Label is set on every record. Its value is the namespace of the deleted resource.
	Label = "holdfast.dev/unrevoked-credential"
	// Reason is the reason of the event that accompanies a record.
	Reason = "CredentialNotRevoked"

	// maxValue limits each value of a record, in bytes, because a tenant controls some of them.
	maxValue      = 1024
	namespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"
)

// A Credential is a key that a server may still accept. No field may contain a secret.
type Credential struct {
	// Kind, Namespace and Name identify the resource that issued the credential.
	Kind, Namespace, Name string
	// ID is the public identifier, such as an access key ID or a public NKey.
	ID string
	// Holder, if set, is the incarnation of the resource whose deletion is still to be carried out.
	Holder string
	// IssuedUntil, if set, is the time up to which a revocation must cover the key's JWTs.
	IssuedUntil time.Time
	// Server names the cluster or account that accepts the credential.
	Server string
	// Home, if set, is the cluster resource in this Kubernetes cluster that runs all of those servers.
	Home client.ObjectKey
	// Cause is a clause that explains why the credential was not revoked.
	Cause string
	// Consequence, if set, replaces the event's first sentence, for access that is not a key. It is not stored.
	Consequence string
	// Recorded is when the record was created. Only List sets it.
	Recorded metav1.Time
}

// A Recorder writes the records.
type Recorder struct {
	Client client.Writer
	Events events.Recorder
	// Namespace receives the records. It defaults to $POD_NAMESPACE, then to the namespace of the Pod's
	// ServiceAccount, and outside a Pod to "default".
	Namespace string
}

// Record creates the record of a credential, unless it exists. Call it before removing the resource's finalizer, and
// keep the finalizer if it returns an error.
func (r Recorder) Record(ctx context.Context, c Credential) error {
	// List derives the name from the stored values.
	c.ID = clean(c.ID)
	c.Server = clean(c.Server)
	record := &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: r.namespace(),
			Labels:    map[string]string{Label: c.Namespace},
			Name:      c.recordName(),
		},
		Data: map[string]string{
			"kind": c.Kind, "namespace": c.Namespace, "name": c.Name, "id": c.ID, "server": c.Server, "cause": c.Cause,
		},
	}
	if c.Holder != "" {
		record.Data["holder"] = c.Holder
	}
	if c.Home.Name != "" {
		record.Data["home"] = c.Home.String()
	}

	if !c.IssuedUntil.IsZero() {
		record.Data["issuedUntil"] = c.IssuedUntil.UTC().Format(time.RFC3339)
	}
	for key, value := range record.Data {
		record.Data[key] = clean(value)
	}

	err := r.Client.Create(ctx, record)
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("recording in namespace %s that key %s stays valid: %w", record.Namespace, c.ID, err)
	}

	validKey := fmt.Sprintf("Key %s of %s %s/%s may still be valid on %s", c.ID, c.Kind, c.Namespace, c.Name, c.Server)
	r.Events.Warning(record, nil, Reason, "Revoke",
		cmp.Or(c.Consequence, validKey)+". Revoke it by hand, then delete this ConfigMap. Cause: "+c.Cause)
	return nil
}

func clean(value string) string { return msgfmt.Truncate(redact.Text(value), maxValue) }

func (c Credential) recordName() string {
	hash := digest.Of([]string{c.Namespace, c.Name, c.ID + c.Holder, c.Server})[:16]
	return "unrevoked-" + strings.ToLower(c.Kind) + "-" + hash
}

// List returns the recorded credentials of the given kinds.
func (r Recorder) List(ctx context.Context, live client.Reader, kinds ...string) ([]Credential, error) {
	var records corev1.ConfigMapList
	if err := live.List(ctx, &records, client.InNamespace(r.namespace()), client.HasLabels{Label}); err != nil {
		return nil, fmt.Errorf("listing the records of unrevoked credentials: %w", err)
	}

	var found []Credential
	for _, record := range records.Items {
		data := record.Data
		c := Credential{
			Kind:      data["kind"],
			Namespace: data["namespace"],
			Name:      data["name"],
			ID:        data["id"],
			Holder:    data["holder"],
			Server:    data["server"],
			Cause:     data["cause"],
			Recorded:  record.CreationTimestamp,
		}

		c.IssuedUntil, _ = time.Parse(time.RFC3339, data["issuedUntil"]) // it is optional
		c.Home.Namespace, c.Home.Name, _ = strings.Cut(data["home"], "/")
		if slices.Contains(kinds, c.Kind) && c.recordName() == record.Name {
			found = append(found, c)
		}
	}
	return found, nil
}

// Resolve deletes the record of a credential that was revoked, or that a resource manages again.
func (r Recorder) Resolve(ctx context.Context, c Credential) error {
	record := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: r.namespace(), Name: c.recordName()}}
	return client.IgnoreNotFound(r.Client.Delete(ctx, record))
}

func (r Recorder) namespace() string {
	own, _ := os.ReadFile(namespaceFile) // absent outside a Pod
	return cmp.Or(r.Namespace, os.Getenv("POD_NAMESPACE"), strings.TrimSpace(string(own)), metav1.NamespaceDefault)
}
