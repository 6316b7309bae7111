package status

import (
	"context"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/access"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
)

// addLive adds who has access to the report's objects, and the backlog of consumers. It queries the servers, and says
// so if they do not answer.
func (r *Report) addLive(ctx context.Context, s *kube.Session) {
	c := catalog.New(s)
	defer c.Close()
	for i := range r.Objects {
		o := &r.Objects[i]
		typed, _ := kube.Scheme.New(o.source.GroupVersionKind())                          // it is one of Holdfast's kinds
		_ = runtime.DefaultUnstructuredConverter.FromUnstructured(o.source.Object, typed) // validated by the CRD
		if consumer, isConsumer := typed.(*natsjetstream.NatsConsumer); isConsumer {
			o.addBacklog(ctx, c, consumer)
		} else {
			o.Access = access.Of(ctx, c, typed.(client.Object))
		}
	}
}

// readStaticUsers summarizes the users of this name that NatsClusters declare in spec.staticAuth.
func readStaticUsers(ctx context.Context, s *kube.Session, name string) []Object {
	c := catalog.New(s)
	defer c.Close()

	reports := access.OfStaticUser(ctx, c, name)
	byName := func(a, b client.ObjectKey) int { return strings.Compare(a.String(), b.String()) }
	var users []Object
	for _, cluster := range slices.SortedFunc(maps.Keys(reports), byName) {
		users = append(users, Object{
			Kind: access.KindStaticUser, Namespace: cluster.Namespace, Name: name, Ready: true,
			Facts: []Fact{{Name: "Declared in", Value: "NatsCluster " + cluster.Name}}, Access: reports[cluster],
		})
	}
	return users
}
