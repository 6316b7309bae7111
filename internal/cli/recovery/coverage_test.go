package recovery

import (
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

func TestDeclaredDataWithoutACopyIsFound(t *testing.T) {
	var manifests []*unstructured.Unstructured
	for _, text := range []string{
		"{kind: NatsStream, metadata: {name: forgotten}, spec: {name: ORDERS, connectionRef: {name: billing}}}",
		"{kind: NatsStream, metadata: {name: saved}, spec: {name: ORDERS, connectionRef: {name: shop}}}",
		"{kind: NatsKeyValue, metadata: {name: settings}, spec: {connectionRef: {name: other-login}}}",
		"{kind: NatsObjectStore, metadata: {name: files}, spec: {connectionRef: {name: shop}}}",
		"{kind: GarageBucket, metadata: {name: photos}, spec: {globalAlias: img, clusterRef: {name: garage}}}",
		"{kind: GarageBucket, metadata: {name: logs}, spec: {clusterRef: {name: garage}}}",
		"{kind: NatsUser, metadata: {name: app}}",
	} {
		manifest := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(text), &manifest.Object); err != nil {
			t.Fatal(err)
		}
		manifests = append(manifests, manifest)
	}
	copies := []task.Item{
		{Kind: task.Stream, Source: "shop", Name: "ORDERS"},
		{Kind: task.Stream, Source: "shop", Name: "KV_settings"},
		{Kind: task.Stream, Source: "shop", Name: "logs"},
		{Kind: task.Bucket, Source: "garage", Name: "img"},
	}

	var got []string
	for _, manifest := range withoutCopies(manifests, copies) {
		got = append(got, manifest.GetName())
	}
	if want := []string{"forgotten", "files", "logs"}; !slices.Equal(got, want) {
		t.Errorf("withoutCopies() = %v, want %v", got, want)
	}
}
