//go:build linux

package framework

import (
	"context"
	"fmt"
	"os"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
)

// DeclareLedgerStream applies the quickstart's NatsStream "orders" as the load generator's first stream, and waits for
// it. It needs the NatsCluster "demo" and the JetStream controller.
func (e *Env) DeclareLedgerStream(ctx context.Context, namespace string) error {
	err := e.Apply(ctx, namespace, os.DirFS(e.Box.Root), "config/samples/quickstart-stream.yaml",
		"ORDERS", "ledger-0", "orders.>", "ledger.ledger.0")
	if err == nil {
		_, err = e.UntilStreamSynced(ctx, namespace, "orders")
	}
	return err
}

// UntilStreamSynced waits until the current generation of a NatsStream is Synced, and returns it.
func (e *Env) UntilStreamSynced(ctx context.Context, namespace, name string) (*v1beta1.NatsStream, error) {
	stream := &v1beta1.NatsStream{}
	return stream, Until(ctx, 3*time.Minute, "NatsStream "+name+" to be Synced", func(ctx context.Context) (bool, string) {
		if err := e.Client.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, stream); err != nil {
			return false, err.Error()
		}
		c := meta.FindStatusCondition(stream.Status.Conditions, v1beta1.ConditionSynced)
		return c != nil && c.Reason == v1beta1.ReasonMatchesSpec && c.ObservedGeneration == stream.Generation, fmt.Sprint(c)
	})
}
