package status

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/access"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

// queryTimeout keeps the status useful while the servers are down.
const queryTimeout = 10 * time.Second

// addLive adds who has access to the report's objects, and replaces their recorded numbers. It queries the servers. If
// they do not answer, the numbers keep their age, and the access report or the backlog says why.
func (r *Report) addLive(ctx context.Context, s *kube.Session) {
	c := catalog.New(s)
	defer c.Close()
	for i := range r.Objects {
		o := &r.Objects[i]
		typed, _ := kube.Scheme.New(o.source.GroupVersionKind())                          // it is one of Holdfast's kinds
		_ = runtime.DefaultUnstructuredConverter.FromUnstructured(o.source.Object, typed) // validated by the CRD
		switch object := typed.(type) {
		case *natsjetstream.NatsConsumer:
			o.addBacklog(ctx, c, object)
			continue
		case *natsjetstream.NatsStream, *natsjetstream.NatsKeyValue, *natsjetstream.NatsObjectStore:
			o.refreshStream(ctx, c, managed.View(object.(client.Object)))
		case *garagev1beta1.GarageBucket:
			o.refreshBucket(ctx, c, object)
		}
		o.Access = access.Of(ctx, c, typed.(client.Object))
	}
}

func (o *Object) refreshStream(ctx context.Context, c *catalog.Catalog, stream managed.Resource) {
	if stream.Status.Server.Created == "" {
		return
	}
	info, err := queryJetStream(ctx, c, stream)
	if err == nil && info.Config.Owner().UID == stream.UID() {
		o.Facts = withLive(o.Facts, streamSize(info.State.Messages, info.State.Bytes,
			info.Config.Int("max_msgs"), info.Config.Int("max_bytes")))
	}
}

func (o *Object) refreshBucket(ctx context.Context, c *catalog.Catalog, bucket *garagev1beta1.GarageBucket) {
	if bucket.Status.BucketID == "" {
		return
	}

	ctx, cancel := latency.WithTimeout(ctx, queryTimeout)
	defer cancel()
	ref := bucket.Spec.ClusterRef
	cluster := client.ObjectKey{Namespace: cmp.Or(ref.Namespace, bucket.Namespace), Name: ref.Name}
	api, err := c.Session.GarageAdmin(ctx, cluster)
	if err != nil {
		return
	}
	if live, err := api.GetBucket(ctx, bucket.Status.BucketID); err == nil {
		o.Facts = withLive(o.Facts, bucketSize(garagev1beta1.QuotaUsage{
			ObjectCount: &live.Objects, ObjectLimit: live.Quotas.MaxObjects,
			SizeBytes: &live.Bytes, SizeLimit: live.Quotas.MaxSize,
		}))
	}
}

// withLive returns the facts with the live ones in place of the recorded ones and their age.
func withLive(facts, live []Fact) []Fact {
	return append(live, slices.DeleteFunc(facts, func(recorded Fact) bool {
		return recorded.Name == factAge || slices.ContainsFunc(live, func(f Fact) bool { return f.Name == recorded.Name })
	})...)
}

// queryJetStream returns the state of a stream or consumer, as its leader reports it.
func queryJetStream(ctx context.Context, c *catalog.Catalog, resource managed.Resource) (*jsapi.Info, error) {
	connection, stream, err := catalog.Locate(ctx, c, resource)
	if err != nil {
		return nil, err
	}

	ctx, cancel := latency.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var api jsapi.Client
	api.Transport, err = c.JetStream(ctx, connection)
	if err != nil {
		return nil, err
	}
	if resource.IsConsumer() {
		api.Stream = stream
	}
	info, err := api.Get(ctx, resource.Spec.ServerName())
	if info == nil || !info.IsAuthoritative() {
		return nil, cmp.Or(err, errors.New("it is missing or has no leader"))
	}
	return info, nil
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
