package mistakes

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// A deletion removes objects in the given order.
type deletion struct {
	objects manifests
	// keepsAccess is true if another object takes over, so that no login ends.
	keepsAccess bool
}

// chooseDeletion takes the kinds of deletion in turn, so that a short run has each.
func chooseDeletion(number int, random *rand.Rand, all manifests) deletion {
	objects := all.where(func(m manifest) bool { return !m.isNamespace() })
	const round = 10
	switch number % round {
	case 1, 6, 9:
		return deletion{objects: manifests{pick(random, objects)}}
	case 2, 7:
		file := pick(random, objects).file
		return deletion{objects: objects.where(func(m manifest) bool { return m.file == file })}
	case 4:
		namespaces := all.where(manifest.isNamespace)
		return deletion{objects: manifests{namespaces[(number/round+1)%len(namespaces)]}}
	}

	random.Shuffle(len(objects), func(i, j int) { objects[i], objects[j] = objects[j], objects[i] })
	largest := pick(random, []int{4, 12, len(objects)})
	return deletion{objects: objects[:2+random.IntN(largest-1)]}
}

// String implements fmt.Stringer.
func (d deletion) String() string { return "delete " + strings.Join(d.objects.ids(), " ") }

func (d deletion) commit(ctx context.Context, in *Installation) (consequences, error) {
	err := in.delete(ctx, d.objects)
	if slices.Contains(d.objects.ids(), "Namespace/"+Platform) {
		if err == nil || !strings.Contains(err.Error(), "holdfast.dev/delete-data") {
			return consequences{}, errors.Join(errors.New("the namespace with the data is not protected"), err)
		}
		return consequences{}, nil
	}

	deleted := in.manifests.where(func(m manifest) bool {
		ids := d.objects.ids()
		return slices.Contains(ids, m.id()) || slices.Contains(ids, "Namespace/"+m.GetNamespace())
	})
	done := consequences{touched: deleted.ids()}
	if err != nil {
		return done, err
	}

	refusal := in.await(ctx, "the deleted logins to be refused", func(ctx context.Context) error {
		for _, l := range logins {
			if !d.keepsAccess && l.isEndedBy(done.touched) && in.tryEarlier(ctx, l) == nil {
				return fmt.Errorf("%s still has access%s", l.name, in.describeWaits(ctx, deleted))
			}
		}
		return nil
	})
	rest := in.awaitRest(ctx, func(ctx context.Context) error { return in.checkDeletions(ctx, deleted) })
	done.remark = "while the mistake lasts:" + in.describeWaits(ctx, deleted)
	return done, errors.Join(refusal, rest)
}

// checkDeletions returns an error while an object neither is gone nor says that its deletion waits.
func (in *Installation) checkDeletions(ctx context.Context, deleted manifests) error {
	for _, m := range deleted {
		found, err := in.read(ctx, m)
		if err != nil {
			return err
		}
		if found != nil && !found.isDeletionPending() {
			return fmt.Errorf("%s still has the finalizers %v, and names no wait", m.id(), found.Finalizers)
		}
	}
	return nil
}

// describeWaits returns a line for each object that has waits.
func (in *Installation) describeWaits(ctx context.Context, objects manifests) string {
	var text strings.Builder
	for _, m := range objects {
		if found, _ := in.read(ctx, m); found != nil && len(found.Status.Waits) > 0 {
			fmt.Fprintf(&text, "\n  %s waits for %+v", m.id(), found.Status.Waits)
		}
	}
	return text.String()
}
