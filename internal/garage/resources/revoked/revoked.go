// Package revoked records withdrawn Garage access outside Garage, so that a rollback of its metadata cannot erase that.
//
// Each GarageCluster has one ConfigMap. It has no owner, because it must last as long as any snapshot.
package revoked

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
)

// maxBytes is half of what a ConfigMap can store, and enough for about 3,000 entries.
const maxBytes = 512 << 10

// An Entry is one revocation. Without Holder, Grants and CreateBucket, the key was deleted.
type Entry struct {
	ID string `json:"id"`
	// Created excludes a newer key with the same ID, as in a later Garage cluster. It defaults to the time of the record.
	Created time.Time `json:"created,omitzero"`
	// Holder is set if the key was only disabled, so that a later GarageKey may use it again.
	Holder string `json:"holder,omitempty"`
	// Local is true if only this installation runs the cluster.
	Local bool `json:"local,omitempty"`
	// Grants or CreateBucket is set if only those permissions were revoked. Each entry of Grants ends with a comma.
	Grants       marker.Grants `json:"grants,omitempty"`
	CreateBucket bool          `json:"createBucket,omitempty"`
	// Namespace is that of the GarageKey, and At is the Unix time of the record in milliseconds.
	Namespace string `json:"namespace"`
	At        int64  `json:"at"`
}

// IsWithdrawal reports whether only permissions were revoked, and the key stayed valid.
func (e Entry) IsWithdrawal() bool { return e.Grants != "" || e.CreateBucket }

// IsDeletion reports whether the key was deleted.
func (e Entry) IsDeletion() bool { return !e.IsWithdrawal() && e.Holder == "" }

func configMap(cluster client.Object) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Namespace: cluster.GetNamespace(), Name: cluster.GetName() + "-revoked-keys"},
	}
}

// name returns the entry's key in the ConfigMap. It depends on whether there is a holder, but not on which.
func (e Entry) name() string {
	return digest.Of([]any{e.ID, e.Grants, e.CreateBucket, e.Holder != ""})[:16]
}

func patch(ctx context.Context, api client.Writer, record *corev1.ConfigMap, data map[string]any) error {
	body, _ := json.Marshal(map[string]any{"data": data}) // it has only strings
	return api.Patch(ctx, record, client.RawPatch(types.MergePatchType, body))
}

// Resume removes the entry of a disabled key.
func Resume(ctx context.Context, api client.Writer, cluster client.Object, id string) error {
	disabled := Entry{ID: id, Holder: "any"}
	return client.IgnoreNotFound(patch(ctx, api, configMap(cluster), map[string]any{disabled.name(): nil}))
}

// Record adds an entry. A refusal is only a warning, because it must not block the deletion of a namespace.
func Record(ctx context.Context, api client.Writer, recorder events.Recorder, cluster client.Object, e Entry) error {
	record := configMap(cluster)
	e.At = time.Now().UnixMilli()
	e.Created = cmp.Or(e.Created, time.Now())
	value, encodeErr := json.Marshal(e)
	added := map[string]any{e.name(): string(value)}
	patchErr := patch(ctx, api, record, added)
	err := cmp.Or(encodeErr, patchErr)
	if apierrors.IsNotFound(err) {
		createErr := client.IgnoreAlreadyExists(api.Create(ctx, record))
		patchErr = patch(ctx, api, record, added)
		err = cmp.Or(createErr, patchErr)
	}

	if dropped := surplus(record.Data); err == nil && len(dropped) > 0 {
		err = patch(ctx, api, record, dropped)
	}
	if apierrors.IsForbidden(err) {
		recorder.Warning(cluster, nil, "RevocationNotRecorded", "Revoke",
			fmt.Sprintf("A rollback of the metadata can give key %s its access back: %v", e.ID, err))
		return nil
	}
	return err
}

// surplus returns the patch for a full record. It removes the oldest tenth of the namespace with the most bytes, so
// that a tenant displaces only its own entries.
func surplus(data map[string]string) map[string]any {
	size := 0
	for name, value := range data {
		size += len(name) + len(value)
	}
	if size <= maxBytes {
		return nil
	}

	largest := ""
	sizes := map[string]int{}
	entries := decode(data)
	names := map[string][]string{}
	for name, e := range entries {
		names[e.Namespace] = append(names[e.Namespace], name)
		sizes[e.Namespace] += len(data[name])
		if sizes[e.Namespace] > sizes[largest] {
			largest = e.Namespace
		}
	}

	byAge := names[largest]
	slices.SortFunc(byAge, func(a, b string) int { return cmp.Compare(entries[a].At, entries[b].At) })
	tenth := (len(byAge) + 9) / 10 // rounded up
	dropped := map[string]any{}
	for _, name := range byAge[:tenth] {
		dropped[name] = nil
	}
	return dropped
}

func decode(data map[string]string) map[string]Entry {
	entries := map[string]Entry{}
	for name, value := range data {
		var e Entry
		if json.Unmarshal([]byte(value), &e) == nil {
			entries[name] = e
		}
	}
	return entries
}

// Read returns the entries of a GarageCluster, by key ID.
func Read(ctx context.Context, live client.Reader, cluster client.Object) (map[string][]Entry, error) {
	record := configMap(cluster)
	byID := map[string][]Entry{}
	err := live.Get(ctx, client.ObjectKeyFromObject(record), record)
	for _, e := range decode(record.Data) {
		byID[e.ID] = append(byID[e.ID], e)
	}
	return byID, client.IgnoreNotFound(err)
}
