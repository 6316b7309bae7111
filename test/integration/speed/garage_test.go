//go:build integration

package speed

import (
	"errors"
	"fmt"
	"sync"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

const clusterRef = "clusterRef: {name: demo}"

// startDirectGarage returns a new server, whose requests the meter does not count.
func (l *lab) startDirectGarage() *realgarage.Server {
	// The test build of Garage skips the hash of the admin token, which is most of the cost of a request.
	available := must.Return(realgarage.Programs())(l)
	server := realgarage.StartSingle(l.TB, available[len(available)-1], nil)
	l.servers = append(l.servers, server.PID())
	return server
}

// startGarage returns a new server, whose addresses lead through the meter.
func (l *lab) startGarage() *realgarage.Server {
	server := l.startDirectGarage()
	return &realgarage.Server{Admin: l.countHTTP(server.Admin, nil), S3: l.countHTTP(server.S3, nil)}
}

// manageGarage runs the operator, with the management handle demo for the server.
func (l *lab) manageGarage(server *realgarage.Server) (stop func()) {
	l.CreateSecret("token", map[string]string{"admin-token": realgarage.Token})
	l.Create("GarageCluster", "demo", fmt.Sprintf(
		"connectTo: {adminApiEndpoint: %q, s3Endpoint: %q, adminTokenSecretRef: {name: token}}", server.Admin, server.S3))
	stop = l.startController("garage-operator", "--unsafe-allow-no-leader-election")
	l.awaitReady("GarageCluster", "demo")
	return stop
}

// A bareGarage is the bare client, which has a server of its own.
type bareGarage struct {
	*lab
	api *adminapi.Client
	// buckets and keys have the ID for each name.
	buckets, keys sync.Map
}

// withGarage starts the operator with its server, and returns the bare client.
func (l *lab) withGarage() *bareGarage {
	l.manageGarage(l.startGarage())
	return &bareGarage{lab: l, api: must.Return(adminapi.New(l.startGarage().Admin, realgarage.Token, nil))(l)}
}

func idOf(ids *sync.Map, name string) string {
	value, _ := ids.Load(name)
	id, _ := value.(string)
	return id
}

// newBucket returns the creation of a bucket. Every fourth has a quota.
func (g *bareGarage) newBucket(i int) change {
	name := nameOf("app", i)
	quota := vary(i, "", "", "", "quotas: {maxObjects: 1000}")
	return changeOf(func() error {
		bucket, err := g.api.CreateBucket(g.Context(), name)
		g.buckets.Store(name, bucket.ID)
		if err != nil || quota == "" {
			return err
		}
		return g.setQuota(name, 1000)
	}, g.Build("GarageBucket", name, clusterRef, "deletionPolicy: Delete", quota))
}

func (g *bareGarage) setQuota(bucket string, objects int64) error {
	update := adminapi.BucketUpdate{Quotas: &adminapi.Quotas{MaxObjects: &objects}}
	_, err := g.api.UpdateBucket(g.Context(), idOf(&g.buckets, bucket), update)
	return err
}

func (g *bareGarage) importKey(name string) error {
	key, err := g.api.ImportKey(g.Context(), "GK"+managed.RandomHex(12), managed.RandomHex(32), name)
	g.keys.Store(name, key.ID)
	return err
}

// replaceKey creates the successor of a key, calls grant, and deletes the previous key.
func (g *bareGarage) replaceKey(name string, grant func() error) error {
	previous := idOf(&g.keys, name)
	importErr := g.importKey(name)
	grantErr := grant()
	return errors.Join(importErr, grantErr, g.api.DeleteKey(g.Context(), previous))
}

func (g *bareGarage) permission(key, bucket string, write bool) adminapi.PermissionChange {
	return adminapi.PermissionChange{
		KeyID: idOf(&g.keys, key), BucketID: idOf(&g.buckets, bucket),
		Permissions: adminapi.Permissions{Read: true, Write: write},
	}
}

func (g *bareGarage) allow(key, bucket string, write bool) error {
	_, err := g.api.AllowBucketKey(g.Context(), g.permission(key, bucket, write))
	return err
}

// newKey returns the creation of a key for a bucket. Every second key may also write.
func (g *bareGarage) newKey(i int, bucket string) change {
	name := nameOf("app", i)
	write := i%2 == 1
	access := fmt.Sprintf("bucketPermissions: [{bucketRef: {name: %s}, read: true, write: %t}]", bucket, write)
	return changeOf(func() error {
		importErr := g.importKey(name)
		return errors.Join(importErr, g.allow(name, bucket, write))
	}, g.Build("GarageKey", name, clusterRef, access, vary(i, "", "", "secretTemplate: {includeBucketName: true}")))
}

// newPair returns the creation of a bucket and its key.
func (g *bareGarage) newPair(i int) change {
	bucket := g.newBucket(i)
	key := g.newKey(i, nameOf("app", i))
	return changeOf(func() error {
		bucketErr := bucket.server()
		return errors.Join(bucketErr, key.server())
	}, bucket.objects[0], key.objects[0])
}

var rotateAtOnce = edit(`{"rotation":{"revision":"2","overlap":"0s"}}`)

func garageBuckets(l *lab, size int) {
	g := l.withGarage()
	buckets := times(size, g.newBucket)
	l.step("create", creation, buckets...)
	l.step("edit", edit(`{"quotas":{"maxObjects":5}}`),
		changeOf(func() error { return g.setQuota("app-0", 5) }, buckets[0].objects...))
	l.step("delete", deletion, times(size, func(i int) change {
		remove := func() error { return g.api.DeleteBucket(l.Context(), idOf(&g.buckets, nameOf("app", i))) }
		return changeOf(remove, buckets[i].objects...)
	})...)
}

// garageKeys has ten keys for each bucket.
func garageKeys(l *lab, size int) {
	const keysPerBucket = 10
	g := l.withGarage()
	l.setUp(times(size/keysPerBucket+1, g.newBucket)...)
	keys := times(size, func(i int) change { return g.newKey(i, nameOf("app", i/keysPerBucket)) })
	allowWriting := func() error { return g.allow("app-0", "app-0", true /* write */) }

	l.step("create", creation, keys...)
	l.step("edit", edit(`{"bucketPermissions":[{"bucketRef":{"name":"app-0"},"read":true,"write":true}]}`),
		changeOf(allowWriting, keys[0].objects...))
	l.step("rotate", rotateAtOnce,
		changeOf(func() error { return g.replaceKey("app-0", allowWriting) }, keys[0].objects...))
	l.step("delete", deletion, times(size, func(i int) change {
		remove := func() error { return g.api.DeleteKey(l.Context(), idOf(&g.keys, nameOf("app", i))) }
		return changeOf(remove, keys[i].objects...)
	})...)
}

// garageGrants has a bucket and a key for every tenth grant, because an edit of a grant reconciles them all.
func garageGrants(l *lab, size int) {
	g := l.withGarage()
	l.setUp(times(size/10+1, g.newPair)...)
	grants := times(size, func(i int) change {
		from := fmt.Sprintf("from: [{kind: %s, namespace: team-%d}]", vary(i, "GarageKey", "GarageBucket"), i)
		return changeOf(nil, l.Build("GarageReferenceGrant", nameOf("team", i), from, "to: [{kind: GarageCluster}]"))
	})

	l.step("create", creation, grants...)
	l.step("edit", edit(`{"limits":{"maxKeys":5}}`), grants[0])
	l.step("delete", deletion, grants...)
}

func bucketsWithKeys(l *lab, size int) {
	l.step("create", creation, times(size, l.withGarage().newPair)...)
}

func keyForAllBuckets(l *lab, size int) {
	g := l.withGarage()
	l.setUp(times(size, g.newBucket)...)
	key := l.Build("GarageKey", "all", clusterRef, "allBuckets: {read: true, write: true}")
	forAll := func(request func(bucket string) error) error {
		return l.tryConcurrently(size, func(i int) error { return request(nameOf("app", i)) })
	}
	grant := func() error {
		return forAll(func(bucket string) error { return g.allow("all", bucket, true /* write */) })
	}

	l.step("create", creation, changeOf(func() error {
		importErr := g.importKey("all")
		return errors.Join(importErr, grant())
	}, key))
	l.step("rotate", rotateAtOnce, changeOf(func() error { return g.replaceKey("all", grant) }, key))
	l.step("revoke", edit(`{"allBuckets":null}`), changeOf(func() error {
		return forAll(func(bucket string) error {
			_, err := g.api.DenyBucketKey(l.Context(), g.permission("all", bucket, true /* write */))
			return err
		})
	}, key))
}
