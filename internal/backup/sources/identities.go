package sources

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/identities"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// maxEncodedIdentities leaves room for the rest of a task in its Secret.
const maxEncodedIdentities = 704 << 10

// AddIdentities adds the identities of the owner's namespace to a task.
func (a Access) AddIdentities(ctx context.Context, t *task.Task, to v1alpha1.Destination) error {
	// A user who cannot read Secrets can still choose the contents of a GarageKey's.
	var password corev1.Secret
	if err := a.readLocal(ctx, "Secret", to.Encryption.SecretRef.Name, &password); err != nil {
		return err
	}

	isCurrent := strings.TrimRight(string(password.Data["password"]), "\r\n") == t.Destination.Password
	if identities.OwnerOf(&password).Kind != "" || !isCurrent {
		return Invalid("Create another Secret", "The password of identities cannot be in a Secret that Holdfast generates")
	}

	secrets, lacking, err := identities.Collect(ctx, a.Live, a.Owner.GetNamespace())
	if err != nil {
		return err
	}

	item := task.Item{Kind: task.Secrets, Source: a.Owner.GetNamespace(), Name: "identities"}
	if len(lacking) > 0 {
		item = item.Failed("these Secrets are missing, or belong to other resources: %s", msgfmt.Names(lacking))
		item.Lacks = int64(len(lacking))
	}
	if isSmallEnough := pack(&item, secrets); !isSmallEnough {
		a.Events.Warning(a.Owner, nil, "SettingsTooLarge", string(task.Backup),
			"The Secrets of NatsUsers are not backed up. Without jwtTTL, their keys follow from the account's seed.")
		isUser := func(secret corev1.Secret) bool { return identities.OwnerOf(&secret).Kind == authv1beta1.KindNatsUser }
		secrets = slices.DeleteFunc(secrets, isUser)
		if isSmallEnough := pack(&item, secrets); !isSmallEnough {
			return Invalid("Export them with kubectl, and remove spec.sources.identities",
				"The identities exceed %d KiB after compression", maxEncodedIdentities>>10)
		}
	}
	t.Identities = &item
	return nil
}

// pack puts the Secrets in the item, and reports whether they fit in a task.
func pack(item *task.Item, secrets []corev1.Secret) bool {
	list := corev1.SecretList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "List"}, Items: secrets}
	item.Settings, _ = json.Marshal(list) // it cannot fail
	item.Entries = int64(len(secrets))
	encoded, err := task.Encode(task.Task{Identities: item})
	return err == nil && len(item.Settings) <= maxSettings && len(encoded) <= maxEncodedIdentities
}
