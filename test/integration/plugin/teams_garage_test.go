//go:build integration

package plugin

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/internal/cli/access"
	"github.com/holdfast-dev/holdfast/internal/cli/usage"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/garageenv"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// garageTeams is a Garage cluster in the fixture's namespace, and two teams. The first owns the bucket uploads.
type garageTeams struct {
	*fixture
	server  *realgarage.Server
	teams   []*env.Fixture
	cluster string
	// clients has the credentials of each key, by NAMESPACE/NAME.
	clients map[string]realgarage.Bucket
}

func startGarageTeams(t *testing.T) *garageTeams {
	t.Helper()
	f := newPlatform(t)
	g := &garageTeams{
		fixture: f, server: garageenv.StartServer(f.Test, nil), clients: map[string]realgarage.Bucket{},
		teams:   []*env.Fixture{f.In(f.Env.Namespace(t)), f.In(f.Env.Namespace(t))},
		cluster: "clusterRef: {name: garage, namespace: " + f.Namespace + "}",
	}
	garageenv.Run(&f.Fixture, garageenv.NewProgram(t), f.Namespace, g.teams[0].Namespace, g.teams[1].Namespace)
	f.CreateSecret("token", map[string]string{"admin-token": realgarage.Token})
	f.Create("GarageCluster", "garage",
		fmt.Sprintf("connectTo: {adminApiEndpoint: %q, adminTokenSecretRef: {name: token}}", g.server.Admin))

	for _, team := range g.teams {
		f.Create("GarageReferenceGrant", team.Namespace, "to: [{kind: GarageCluster}]",
			fmt.Sprintf("from: [{kind: GarageBucket, namespace: %s}, {kind: GarageKey, namespace: %[1]s}]", team.Namespace),
			"limits: {maxBuckets: 10, maxKeys: 20, bucketQuotas: {maxSize: 1Mi}}")
	}
	g.teams[0].Create("GarageReferenceGrant", "share", "to: [{kind: GarageBucket, name: uploads}]",
		"from: [{kind: GarageKey, namespace: "+g.teams[1].Namespace+"}]")
	g.addBucket(g.teams[0], "uploads")
	g.addBucket(g.teams[1], "reports")
	g.addKey(g.teams[0], "app", "read: true, write: true")
	f.Must(g.clients[g.teams[0].Namespace+"/app"].Put(t.Context(), g.server, "hello", make([]byte, 2048)))
	return g
}

func (g *garageTeams) addBucket(team *env.Fixture, name string) {
	team.Create("GarageBucket", name, g.cluster)
	team.Await("GarageBucket", name, "Ready", garagev1beta1.ReasonSynced)
}

func (g *garageTeams) addKey(team *env.Fixture, name, permissions string) {
	team.Create("GarageKey", name, g.cluster, fmt.Sprintf(
		"bucketPermissions: [{bucketRef: {name: uploads, namespace: %s}, %s}]", g.teams[0].Namespace, permissions))
	team.Await("GarageKey", name, "Ready", garagev1beta1.ReasonSynced)
	secret := env.Get(team, name, &corev1.Secret{}).Data
	g.clients[team.Namespace+"/"+name] = realgarage.Bucket{
		Name: "uploads", AccessKey: string(secret["access-key-id"]), SecretKey: string(secret["secret-access-key"]),
	}
}

// try returns what each key's S3 client can do with the bucket uploads.
func (g *garageTeams) try() map[string][]access.Action {
	can := map[string][]access.Action{}
	for name, client := range g.clients {
		if _, err := client.Get(g.Context(), g.server, "hello"); err == nil {
			can[name] = append(can[name], access.Read)
		}
		if err := client.Put(g.Context(), g.server, "hello", make([]byte, 2048)); err == nil {
			can[name] = append(can[name], access.Write)
		}
		// Only an owner can read the website settings, of which there are none.
		if _, err := client.Get(g.Context(), g.server, "?website="); !strings.Contains(fmt.Sprint(err), "403 Forbidden") {
			can[name] = append(can[name], access.Own)
		}
	}
	return can
}

func TestAccessToABucketIsWhatS3ClientsCanDo(t *testing.T) {
	g := startGarageTeams(t)
	own := g.teams[0].Namespace
	refs := []string{"garagebucket/uploads", "garagekey/app"}
	before := g.countRequests(refs...)

	random := rand.New(rand.NewPCG(tier.Seed(), 0))
	admin, err := adminapi.New(g.server.Admin, realgarage.Token, nil)
	g.Must(err)
	uploads, err := admin.GetBucketByAlias(t.Context(), "uploads")
	g.Must(err)
	for i := range 8 {
		bits := 1 + random.IntN(7)
		granted := adminapi.Permissions{Read: bits&1 != 0, Write: bits&2 != 0, Owner: bits&4 != 0}
		name := fmt.Sprint("key-", i)
		if i < 5 {
			g.addKey(g.teams[i%2], name,
				fmt.Sprintf("read: %t, write: %t, owner: %t", granted.Read, granted.Write, granted.Owner))
			continue
		}

		// An administrator creates the others, with a bucket each.
		client, err := realgarage.NewBucket(t.Context(), g.server, name)
		g.Must(err)
		g.ok(admin.AllowBucketKey(t.Context(),
			adminapi.PermissionChange{BucketID: uploads.ID, KeyID: client.AccessKey, Permissions: granted}))
		client.Name = "uploads"
		g.clients["/"+name] = client
	}
	g.ok(admin.UpdateKey(t.Context(), g.clients["/key-7"].AccessKey,
		adminapi.KeyUpdate{Expiration: time.Now().Add(-time.Hour)}))

	can := g.try()
	g.Expect(can).To(gomega.HaveLen(8))
	g.Expect(g.allowed("garagebucket/uploads -n " + own)).To(gomega.Equal(can))
	for name, actions := range can {
		if namespace, key, _ := strings.Cut(name, "/"); namespace != "" {
			g.Expect(g.allowed("garagekey/" + key + " -n " + namespace)).
				To(gomega.Equal(map[string][]access.Action{own + "/uploads": actions}))
		}
	}
	g.expect("status garagebucket/uploads -n "+own, 0, "GarageKey "+g.teams[1].Namespace+" key-1",
		"no resource manages it", "the key has expired")
	g.expectNoMoreRequests(before, refs...)

	// A team sees neither the other team's resources nor Garage.
	team := g.asTeam(own)
	team.expect("status garagekey/app", 0, "GarageBucket "+own+" uploads", "RBAC does not let you query", "last sync")
	seen := team.expect("usage", 0, own, "last sync", "Not shown").stdout
	g.Expect(seen).NotTo(gomega.ContainSubstring(g.teams[1].Namespace))
}

func TestUsageListsABucketThatATeamLeftUntilItIsDeleted(t *testing.T) {
	g := startGarageTeams(t)
	left := g.teams[0]
	g.await("usage -A", 0, left.Namespace+" "+g.Namespace+"/garage 1 of 10 1 of 20 1 2.0 KiB of 10.0 MiB 1.0 MiB",
		g.teams[1].Namespace+" "+g.Namespace+"/garage 1 of 10 0 of 20 0 0 B")
	g.Expect(g.usage("-A").Undeclared).To(gomega.BeEmpty())
	g.Expect(g.usage("").Garage).To(gomega.HaveLen(2))
	g.Expect(g.usage("-n " + left.Namespace).Garage).To(gomega.HaveLen(1))

	left.Delete("GarageKey", "app")
	left.Delete("GarageBucket", "uploads")
	left.AwaitGone("GarageKey", "app")
	left.AwaitGone("GarageBucket", "uploads")
	g.Delete("GarageReferenceGrant", left.Namespace)
	undeclared := g.usage("-A").Undeclared
	g.Expect(undeclared).To(gomega.HaveLen(1))
	g.Expect(undeclared[0]).To(gomega.Equal(usage.Undeclared{
		Type: "bucket", Cluster: g.Namespace + "/garage", Name: "uploads", ID: undeclared[0].ID, Namespace: left.Namespace,
		Items: 1, Bytes: 2048, Origin: "left by a GarageBucket",
	}))
	g.expect("usage -n "+left.Namespace, 0, "Not declared by any resource", "bucket uploads")

	admin, err := adminapi.New(g.server.Admin, realgarage.Token, nil)
	g.Must(err)
	cleaner, err := realgarage.NewBucket(t.Context(), g.server, "scratch")
	g.Must(err)
	g.ok(admin.AllowBucketKey(t.Context(), adminapi.PermissionChange{
		BucketID: undeclared[0].ID, KeyID: cleaner.AccessKey, Permissions: adminapi.Permissions{Write: true},
	}))
	cleaner.Name = "uploads"
	g.Must(cleaner.Delete(t.Context(), g.server, "hello"))
	g.Must(admin.DeleteBucket(t.Context(), undeclared[0].ID))
	g.Expect(g.usage("-A").Undeclared).To(gomega.ConsistOf(gomega.HaveField("Origin", "never had a resource")))

	g.Must(g.server.Kill())
	g.expect("usage -A", cli.ExitUnknown, "last sync", "Cannot query GarageCluster")
}
