package status

import (
	"cmp"
	"context"
	"regexp"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
)

var (
	accountKey = regexp.MustCompile(`\bA[A-Z2-7]{55}\b`)
	// keyOrLiteral also matches commands and annotation values, in which a key must stay as it is.
	keyOrLiteral = regexp.MustCompile(`kubectl .*?(?:\. |$)|=\S+|` + accountKey.String())
)

// nameAccounts replaces the public keys of NATS accounts with their names. A key stays unless exactly one readable
// object has it. Accounts outside the namespace get their own as a prefix.
func nameAccounts(ctx context.Context, reader client.Reader, namespace string, texts []*string) {
	if !slices.ContainsFunc(texts, func(text *string) bool { return accountKey.MatchString(*text) }) {
		return
	}
	names := map[string]string{}
	for _, kind := range []string{natsauth.KindNatsAccount, natsauth.KindNatsSystemAccount} {
		accounts, err := kube.List(ctx, reader, natsauth.GroupVersion.WithKind(kind))
		if err != nil {
			accounts, _ = kube.List(ctx, reader, natsauth.GroupVersion.WithKind(kind), client.InNamespace(namespace))
		}
		for _, account := range accounts {
			key, _, _ := unstructured.NestedString(account.Object, "status", "publicKey")
			switch _, taken := names[key]; {
			case taken:
				names[key] = key
			case account.GetNamespace() == namespace:
				names[key] = account.GetName()
			default:
				names[key] = client.ObjectKeyFromObject(&account).String()
			}
		}
	}
	for _, text := range texts {
		*text = keyOrLiteral.ReplaceAllStringFunc(*text, func(match string) string { return cmp.Or(names[match], match) })
	}
}

// texts returns the cluster's messages, without its commands.
func (c *Cluster) texts() []*string {
	texts := append(pointers(c.Warnings), &c.Summary)
	for i := range c.Members {
		texts = append(texts, &c.Members[i].Problem)
	}
	for i := range c.Operations {
		texts = append(append(texts, &c.Operations[i].Message), pointers(c.Operations[i].Causes)...)
	}
	for i := range c.Next {
		texts = append(texts, &c.Next[i].Text)
	}
	return texts
}

func pointers(texts []string) (all []*string) {
	for i := range texts {
		all = append(all, &texts[i])
	}
	return all
}
