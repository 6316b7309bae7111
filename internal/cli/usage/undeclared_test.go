package usage

import (
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

func newReader(t *testing.T, objects ...client.Object) reader {
	t.Helper()
	system := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: metav1.NamespaceSystem, UID: "11111111"}}
	api := fake.NewClientBuilder().WithScheme(kube.Scheme).WithObjects(append(objects, system)...).Build()
	r := reader{Catalog: catalog.New(&kube.Session{Client: api}), report: &Report{}}
	t.Cleanup(r.Close)
	return r
}

func inTeam(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "team", Name: name} }

func identityOf(kind, name string) owner.Identity {
	return owner.Identity{ID: owner.DefaultID, Kind: kind, Namespace: "team", Name: name}
}

func originsOf(report *Report) []string {
	return lists.Map(report.Undeclared, func(found Undeclared) string { return found.Name + ": " + found.Origin })
}

func TestGarageDataThatAResourceAwaitsIsNotUndeclared(t *testing.T) {
	g := gomega.NewWithT(t)
	cluster := &garageCluster{
		reader: newReader(t), key: client.ObjectKey{Namespace: "platform", Name: "garage"},
		rows: map[string]*GarageUse{}, known: map[string]bool{"new": true},
		keys: []*v1beta1.GarageKey{{ObjectMeta: inTeam("recreated")}},
		buckets: []*v1beta1.GarageBucket{
			{ObjectMeta: inTeam("recreated")},
			{ObjectMeta: inTeam("namesake")},
			{ObjectMeta: inTeam("adopter"), Spec: v1beta1.GarageBucketSpec{BucketID: "adopted"}},
			{ObjectMeta: inTeam("restored"), Status: v1beta1.GarageBucketStatus{BucketID: "lost"}},
			{ObjectMeta: inTeam("replaced"), Status: v1beta1.GarageBucketStatus{BucketID: "new"}},
		},
	}

	buckets := map[string]adminapi.Bucket{
		"new": {ID: "new"}, "adopted": {ID: "adopted"}, "plain": {ID: "plain", GlobalAliases: []string{"namesake"}},
	}
	for _, name := range []string{"recreated", "restored", "replaced", "deleted"} {
		marked := marker.NewBucket(identityOf(v1beta1.KindGarageBucket, name), "abcdef01", name, nil)
		marked.Serial = 1
		buckets[name] = adminapi.Bucket{ID: name, Markers: []adminapi.Alias{{Local: marked.String()}}}
	}
	keys := lists.Map([]string{"recreated", "retained"}, func(name string) adminapi.Key {
		marked := marker.Key{Identity: identityOf(v1beta1.KindGarageKey, name), Holder: "abcdef01"}
		return adminapi.Key{ID: "GK" + name, Name: marked.Name(name)}
	})

	cluster.addUndeclared(t.Context(), buckets, keys, []string{"team"})

	g.Expect(originsOf(cluster.report)).To(gomega.ConsistOf("replaced: left by a GarageBucket",
		"deleted: left by a GarageBucket", "retained: left by GarageKey retained, and still valid"))
	g.Expect(cluster.report.Notes).To(gomega.HaveLen(5))
	g.Expect(cluster.report.Notes).To(gomega.ContainElement(
		"GarageBucket team/adopter declares bucket adopted on platform/garage, but does not manage it yet."))
}

func TestMistypedClusterRefIsNoFailure(t *testing.T) {
	r := newReader(t, &v1beta1.GarageBucket{
		ObjectMeta: inTeam("uploads"), Spec: v1beta1.GarageBucketSpec{ClusterRef: v1beta1.ObjectReference{Name: "typo"}},
	})

	r.readGarage(t.Context())

	gomega.NewWithT(t).Expect(r.report).To(gomega.Equal(&Report{}))
}

func TestStreamsThatAResourceDeclaresAreNotLeftBehind(t *testing.T) {
	g := gomega.NewWithT(t)
	cluster := &natscluster.NatsCluster{ObjectMeta: inTeam("demo")}
	cluster.Spec.StaticAuth = &natscluster.StaticAuth{}
	objects := []client.Object{cluster}
	for _, name := range []string{"shop", "other"} {
		cluster.Spec.StaticAuth.Accounts = append(cluster.Spec.StaticAuth.Accounts, natscluster.StaticAccount{
			Name: natscluster.AccountName(name), Users: []natscluster.StaticUser{{Name: name}},
		})
		connection := &natsv1beta1.NatsConnection{ObjectMeta: inTeam(name)}
		connection.Spec.Servers = []string{"nats://demo.team.svc:4222"}
		connection.Spec.Password.Username = name
		objects = append(objects, connection)
	}
	for name, connection := range map[string]string{"adopted": "shop", "restored": "shop", "namesake": "other"} {
		stream := &natsjetstream.NatsStream{ObjectMeta: inTeam(name)}
		stream.Spec.ConnectionRef.Name = connection
		if name == "restored" {
			stream.Status.Server.Created = "2020-01-01T00:00:00Z"
		}
		objects = append(objects, stream)
	}

	stored := &storedAccount{cluster: "team/demo", home: "team", id: "shop", streams: map[string]*storedStream{}}
	for name, ownerCluster := range map[string]string{
		"adopted": "", "namesake": "", "restored": "11111111", "deleted": "11111111", "remote": "22222222",
	} {
		config := &monitorapi.StreamConfig{}
		if ownerCluster != "" {
			config.Metadata.Owner = "earlier"
			config.Metadata.Identity = identityOf(natsjetstream.KindNatsStream, name).String()
			config.Metadata.Cluster = ownerCluster
		}
		stored.addReplica(monitorapi.Stream{Name: name, Created: time.Now(), Config: config})
	}

	n := newNATSReader(t.Context(), newReader(t, objects...))
	n.stored = []*storedAccount{stored}
	n.findOwnStreams()
	n.addAccount(t.Context(), stored, Account{Name: "shop"})

	g.Expect(originsOf(n.report)).To(gomega.ConsistOf(
		"namesake: "+originUnmanaged, "deleted: left by NatsStream deleted", "remote: "+originElsewhere))
	g.Expect(strings.Join(n.report.Notes, " ")).To(gomega.And(
		gomega.ContainSubstring("team/adopted declares"), gomega.ContainSubstring("team/restored declares")))
}
