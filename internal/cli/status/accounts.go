package status

import (
	"context"
	"strings"

	"github.com/nats-io/nkeys"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
)

// nameClusterAccounts applies nameAccounts to the messages of a NatsCluster. An idle one has keys only in the names
// of its streams.
func nameClusterAccounts(ctx context.Context, reader client.Reader, c *Cluster) {
	if !c.Idle() || len(c.Streams) > 0 {
		nameAccounts(ctx, reader, c.Namespace, c.texts())
	}
}

// nameAccounts replaces the public keys of NATS accounts with their names. A key stays unless exactly one readable
// object has it. Accounts outside the namespace get their own as a prefix.
func nameAccounts(ctx context.Context, reader client.Reader, namespace string, texts []*string) {
	names := map[string]string{}
	for _, kind := range []string{natsauth.KindNatsAccount, natsauth.KindNatsSystemAccount} {
		accounts, err := kube.List(ctx, reader, natsauth.GroupVersion.WithKind(kind))
		if err != nil {
			accounts, _ = kube.List(ctx, reader, natsauth.GroupVersion.WithKind(kind), client.InNamespace(namespace))
		}

		for _, account := range accounts {
			key, _, _ := unstructured.NestedString(account.Object, "status", "publicKey")
			_, taken := names[key]
			switch {
			case taken:
				names[key] = key // ambiguous, so the key stays
			case account.GetNamespace() == namespace:
				names[key] = account.GetName()
			default:
				names[key] = client.ObjectKeyFromObject(&account).String()
			}
		}
	}

	var pairs []string
	for key, name := range names {
		if nkeys.IsValidPublicAccountKey(key) {
			pairs = append(pairs, key, name)
		}
	}

	replacer := strings.NewReplacer(pairs...)
	for _, text := range texts {
		*text = replacer.Replace(*text)
	}
}
