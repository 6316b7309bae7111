package sources

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

func TestLocality(t *testing.T) {
	clusters := []*Cluster{{Target: connect.Target{S3: "http://demo.storage.svc:3900"}}}
	for endpoint, want := range map[string]string{
		"":                         v1alpha1.ReasonInSameCluster,
		"http://minio:9000":        v1alpha1.ReasonInSameCluster,
		"http://other.storage.svc": v1alpha1.ReasonInSameCluster,
		"http://demo.storage:3900": v1alpha1.ReasonInSourceCluster,
		"https://s3.example.com":   v1alpha1.ReasonExternal,
		"http://[2001:db8::1]:80":  v1alpha1.ReasonExternal,

		"http://demo.storage.svc.cluster.local:3900": v1alpha1.ReasonInSourceCluster,
	} {
		var destination v1alpha1.Destination
		destination.S3.Endpoint = endpoint
		got, _ := Locality(destination, clusters)
		gomega.NewWithT(t).Expect(got).To(gomega.Equal(want), endpoint)
	}
}

func TestARestoreOverwritesNoSettings(t *testing.T) {
	const (
		quotas    = `"quotas":{"maxSize":1,"maxObjects":null}`
		lifecycle = `"lifecycleRules":[{"ID":"a","Status":""}]`
	)
	began := time.Unix(1000, 0)

	for name, c := range map[string]struct {
		change func(*Bucket)
		want   string
	}{
		"new bucket":       {change: func(*Bucket) {}, want: quotas + "," + lifecycle},
		"surviving bucket": {change: func(b *Bucket) { b.observed.Created = began.Add(-time.Second) }, want: ""},
		"another name":     {change: func(b *Bucket) { b.As = "copy" }, want: quotas},
		"own quota": {
			change: func(b *Bucket) { b.observed.Quotas.MaxSize = new(int64(9)) },
			want:   lifecycle,
		},
		"declared": {
			change: func(b *Bucket) { b.declared.Quotas = &garagev1beta1.BucketQuotas{} },
			want:   lifecycle,
		},
	} {
		var bucket Bucket
		bucket.Settings = []byte(`{"website":{"enabled":true},"quotas":{"maxSize":1},"lifecycle":[{"ID":"a"}]}`)
		bucket.observed.Created = began.Add(time.Second)
		c.change(&bucket)
		gomega.NewWithT(t).Expect(json.Marshal(bucket.missingSettings(began))).To(gomega.MatchJSON("{"+c.want+"}"), name)
	}
}

func TestLargeSettingsDoNotBlockABackup(t *testing.T) {
	g := gomega.NewWithT(t)
	bucket := func(name string, words int) task.Target {
		var origin strings.Builder
		for range words {
			origin.WriteString(rand.Text())
		}
		const format = `{"marker":"m","cors":[{"AllowedOrigin":[%q]}]}`
		return task.Target{Name: name, Settings: fmt.Appendf(nil, format, origin.String())}
	}

	buckets := []task.Target{bucket("modest", 100)}
	work := &task.Task{Garage: []task.Garage{{Buckets: buckets}}}
	g.Expect(FitSettings(work)).To(gomega.BeEmpty())

	for range 30 {
		buckets = append(buckets, bucket("large", 2300))
	}
	work.Garage[0].Buckets = buckets
	g.Expect(FitSettings(work)).To(gomega.And(gomega.HaveLen(30), gomega.HaveEach("large")))
	g.Expect(buckets[1].Settings).To(gomega.MatchJSON(`{"marker":"m"}`))
}

func markersOf(alias string) []adminapi.Alias {
	marked := marker.NewBucket(owner.Identity{}, "0123abcd", alias, nil)
	marked.Serial = 1
	return []adminapi.Alias{{Local: marked.String()}}
}

func TestASecondAliasNeitherHidesNorRenamesABucket(t *testing.T) {
	plain := adminapi.Bucket{GlobalAliases: []string{"assets", "data"}}
	managed := adminapi.Bucket{GlobalAliases: plain.GlobalAliases, Markers: markersOf("data")}
	for name, c := range map[string]struct {
		bucket    adminapi.Bucket
		selection task.Selection
		want      string
	}{
		"all":                  {bucket: managed, selection: task.Selection{}, want: "data"},
		"included":             {bucket: plain, selection: task.Selection{Include: []string{"data"}}, want: "data"},
		"other alias included": {bucket: managed, selection: task.Selection{Include: []string{"assets"}}, want: "data"},
		"other alias excluded": {bucket: managed, selection: task.Selection{Exclude: []string{"assets"}}, want: "data"},
		"excluded":             {bucket: managed, selection: task.Selection{Exclude: []string{"data"}}, want: ""},
		"not included":         {bucket: managed, selection: task.Selection{Include: []string{"logs"}}, want: ""},
		"no alias":             {bucket: adminapi.Bucket{ID: "ab"}, selection: task.Selection{}, want: "unnamed-ab"},
	} {
		gomega.NewWithT(t).Expect(selectedName(c.bucket, c.selection)).To(gomega.Equal(c.want), name)
	}
}

var restoring = &Cluster{
	access: Access{Session: &resource.Session{}, Owner: &v1alpha1.HoldfastRestore{}},
	Target: connect.Target{Cluster: &v1beta2.GarageCluster{}},
}

func TestANewNameIsNoConsentToAnotherTenantsBucket(t *testing.T) {
	g := gomega.NewWithT(t)
	check := func(as string, markers []adminapi.Alias, renames ...v1alpha1.Rename) error {
		bucket := Bucket{Target: task.Target{Name: "data", As: as}, observed: adminapi.Bucket{Markers: markers}}
		return restoring.checkReceiver(bucket, nil, renames)
	}
	rename := v1alpha1.Rename{From: "data", To: "copy"}
	g.Expect(check("copy", nil, rename)).To(gomega.Succeed())

	g.Expect(check("copy", markersOf("copy"), rename)).To(gomega.MatchError(gomega.ContainSubstring("another name")))
	g.Expect(check("data", markersOf("data"))).To(gomega.MatchError(gomega.ContainSubstring("confirm")))

	g.Expect(check("data", markersOf("data"), v1alpha1.Rename{From: "data", To: "data"})).To(gomega.Succeed())
}

func TestABucketWhoseMarkersAreHiddenIsNotUnowned(t *testing.T) {
	own := &garagev1beta1.GarageBucket{}
	own.Status.BucketID = "id"

	for name, c := range map[string]struct {
		listed  []adminapi.Bucket
		manager *garagev1beta1.GarageBucket
		renames []v1alpha1.Rename
		want    string
	}{
		"listed without a marker": {listed: []adminapi.Bucket{{ID: "id"}}},
		"listed with a marker": {
			listed: []adminapi.Bucket{{ID: "id", Markers: markersOf("data")}}, want: v1alpha1.ReasonReferenceNotPermitted,
		},
		"no list":                {want: v1alpha1.ReasonSourceNotReady},
		"no list, own bucket":    {manager: own},
		"no list, but confirmed": {renames: []v1alpha1.Rename{{From: "data", To: "data"}}},
	} {
		bucket := Bucket{Target: task.Target{Name: "data", As: "data"}, observed: adminapi.Bucket{ID: "id"}}
		bucket.takeMarkers(markersByID(c.listed))
		err := restoring.checkReceiver(bucket, c.manager, c.renames)
		gomega.NewWithT(t).Expect(resource.ReasonOf(err)).To(gomega.Equal(c.want), name)
	}
}

func TestAUserThatIsNotReadyDoesNotLendItsLogin(t *testing.T) {
	const spec = "metadata: {name: app}, spec: {accountRef: {kind: NatsAccount, name: shop}"
	const ready = "{" + spec + "}, status: {secretRef: {name: app-creds}, conditions: [{type: Ready, status: 'True'}]}}"
	const failing = "{" + spec + "}, status: {secretRef: {name: app-creds}}}"
	for text, want := range map[string]string{
		ready:                  "shop",
		failing:                v1alpha1.ReasonSourceNotReady,
		failing + ", " + ready: "shop",
		"{" + spec + "}}":      v1alpha1.ReasonSourceNotReady,

		"{" + spec + ", role: reader}}":                       "",
		"{" + spec + "}, status: {secretRef: {name: other}}}": "",
	} {
		g := gomega.NewWithT(t)
		var users []authv1beta1.NatsUser
		g.Expect(yaml.UnmarshalStrict([]byte("["+text+"]"), &users)).To(gomega.Succeed())
		account, err := accountOf(users, "app-creds")
		g.Expect(account.Name+resource.ReasonOf(err)).To(gomega.Equal(want), text)
	}
}

func TestWhatSelectsNothingIsNamed(t *testing.T) {
	items := []task.Item{{Kind: task.Stream, Source: "a", Name: "ONE"}, {Kind: task.Bucket, Source: "b", Name: "files"}}
	for text, want := range map[string][]string{
		"{nats: [{connectionRef: {name: a}}], garage: [{clusterRef: {name: b}}]}": nil,

		"nats: [{connectionRef: {name: a}}, {connectionRef: {name: b}}]":    {"spec.sources.nats[1]"},
		"nats: [{connectionRef: {name: a}, streams: {include: [O*, TWO]}}]": {`"TWO" in spec.sources.nats[0]`},
		"garage: [{clusterRef: {name: a}}]":                                 {"spec.sources.garage[0]"},
		"garage: [{clusterRef: {name: b}, buckets: {include: [files, x]}}]": {`"x" in spec.sources.garage[0]`},
	} {
		g := gomega.NewWithT(t)
		var sources v1alpha1.Sources
		g.Expect(yaml.UnmarshalStrict([]byte(text), &sources)).To(gomega.Succeed())
		g.Expect(Access{}.Unmatched(t.Context(), sources, items)).To(gomega.Equal(want), text)
	}
}
