package sources

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/connect"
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
		got, _ := Locality(v1alpha1.Destination{S3: v1alpha1.S3Destination{Endpoint: endpoint}}, clusters)
		gomega.NewWithT(t).Expect(got).To(gomega.Equal(want), endpoint)
	}
}

func TestARestoreOverwritesNoSettings(t *testing.T) {
	const (
		website   = `"websiteAccess":{"enabled":true}`
		quotas    = `"quotas":{"maxSize":1,"maxObjects":null}`
		lifecycle = `"lifecycleRules":[{"ID":"a","Status":""}]`
	)
	began := time.Unix(1000, 0)
	for name, c := range map[string]struct {
		change func(*Bucket)
		want   string
	}{
		"new bucket":       {func(*Bucket) {}, website + "," + quotas + "," + lifecycle},
		"surviving bucket": {func(b *Bucket) { b.observed.Created = began.Add(-time.Second) }, ""},
		"another name":     {func(b *Bucket) { b.As = "copy" }, quotas},
		"own quota":        {func(b *Bucket) { b.observed.Quotas.MaxSize = new(int64(9)) }, website + "," + lifecycle},
		"declared": {
			func(b *Bucket) { b.declared.Website = &garagev1beta1.BucketWebsite{} }, quotas + "," + lifecycle,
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
