package apply

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Check returns a ForeignError if an object with desired's name exists and owner does not control it. Use it to check
// several names before the first write. Its only side effect is to restore the labels of an owned object that is
// missing from the cache.
func (a *Applier) Check(ctx context.Context, owner, desired client.Object) error {
	want, err := a.own(owner, desired)
	if err != nil {
		return err
	}
	if !uncached(want.object) {
		if live, err := a.get(ctx, a.Client, want.object); live != nil || err != nil {
			return errors.Join(err, refuseForeign(owner, want, live))
		}
	}
	live, err := a.get(ctx, a.Reader, want.object)
	if err != nil || live == nil {
		return err
	}
	return a.relabel(ctx, owner, want, live)
}

// refuseForeign returns a ForeignError if live exists and owner does not control it.
func refuseForeign(owner client.Object, want *rendered, live client.Object) error {
	if live == nil || metav1.IsControlledBy(live, owner) {
		return nil
	}
	return &ForeignError{Kind: want.kind, Namespace: live.GetNamespace(), Name: live.GetName()}
}

// Try applies desired as a server-side dry run. Use it when a rejection would leave related writes half done.
func (a *Applier) Try(ctx context.Context, owner, desired client.Object) error {
	want, err := a.render(owner, desired)
	if err != nil {
		return err
	}
	body, err := json.Marshal(want.fields)
	if err != nil {
		return fmt.Errorf("rendered %s %s: %w", want.kind, want.object.GetName(), err)
	}
	_, err = a.patch(ctx, want, nil, types.ApplyPatchType, body, client.ForceOwnership, client.DryRunAll,
		client.DisableReadYourWritesConsistency)
	return err
}
