package recovery

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func manifestOf(t *testing.T, fields string) *unstructured.Unstructured {
	t.Helper()
	manifest := &unstructured.Unstructured{}
	must.Succeed(t, yaml.Unmarshal([]byte("{"+fields+"}"), &manifest.Object))
	if manifest.GetNamespace() == "" {
		manifest.SetNamespace("shop")
	}
	return manifest
}

func TestDeclaredDataWithoutACopyIsFound(t *testing.T) {
	nightly := &v1alpha1.HoldfastBackupSchedule{}
	must.Succeed(t, yaml.Unmarshal([]byte(`{metadata: {namespace: shop}, spec: {sources: {
		nats: [
			{connectionRef: {name: app}, streams: {exclude: ["KV_cache*"]}},
			{connectionSelector: {matchLabels: {tier: logs}}, streams: {include: [AUDIT], exclude: [DEBUG]}}],
		garage: [{clusterRef: {name: garage, namespace: storage}, buckets: {exclude: [scratch, videos]}}]}}}`), nightly))
	skipped := &v1alpha1.HoldfastBackupSchedule{}
	must.Succeed(t, yaml.Unmarshal([]byte(`{metadata: {namespace: shop}, spec: {sources: {
		garage: [{clusterRef: {name: garage, namespace: storage}, bucketSelector: {matchLabels: {size: big}}}]}}}`), skipped))
	connections := []*unstructured.Unstructured{
		manifestOf(t, "kind: NatsConnection, metadata: {name: logs, labels: {tier: logs}}"),
	}
	var covered coverage
	covered.add(nightly, []task.Item{
		{Kind: task.Stream, Source: "app", Name: "ORDERS"},
		{Kind: task.Stream, Source: "app", Name: "OBJ_files"},
		{Kind: task.Bucket, Source: "garage", Name: "img"},
	}, connections)
	covered.add(skipped, nil, connections)

	const garage = "clusterRef: {name: garage, namespace: storage}"
	for name, c := range map[string]struct {
		kind, metadata, spec string
		// isAppsAccount is true if the NatsConnection app leads to the same stream.
		isAppsAccount bool
		want          verdict
	}{
		"the schedule's connection": {
			kind: "NatsStream", metadata: "name: a", spec: "name: ORDERS, connectionRef: {name: app}", want: restored,
		},
		"the same name in another account": {
			kind: "NatsStream", metadata: "name: a", spec: "name: ORDERS, connectionRef: {name: billing}", want: lost,
		},
		"a connection of the same name in another namespace": {
			kind: "NatsStream", metadata: "name: a, namespace: other", spec: "name: ORDERS, connectionRef: {name: app}",
			want: lost,
		},
		"another login of the account": {
			kind: "NatsObjectStore", metadata: "name: files", spec: "connectionRef: {name: login}", isAppsAccount: true,
			want: restored,
		},
		"selected, but without a copy": {
			kind: "NatsKeyValue", metadata: "name: files", spec: "connectionRef: {name: app}", want: lost,
		},
		"excluded": {kind: "NatsKeyValue", metadata: "name: cache1", spec: "connectionRef: {name: app}", want: excluded},
		"excluded for another login of the account": {
			kind: "NatsKeyValue", metadata: "name: cache1", spec: "connectionRef: {name: login}", isAppsAccount: true,
			want: excluded,
		},
		"excluded in another account": {
			kind: "NatsKeyValue", metadata: "name: cache1", spec: "connectionRef: {name: billing}", want: lost,
		},
		"excluded from a selected connection": {
			kind: "NatsStream", metadata: "name: a", spec: "name: DEBUG, connectionRef: {name: logs}", want: excluded,
		},
		"not included": {
			kind: "NatsStream", metadata: "name: a", spec: "name: TRACE, connectionRef: {name: logs}", want: lost,
		},
		"a bucket": {
			kind: "GarageBucket", metadata: "name: a", spec: "globalAlias: img, " + garage, want: restored,
		},
		"an excluded bucket": {kind: "GarageBucket", metadata: "name: scratch", spec: garage, want: excluded},
		"a bucket of another cluster": {
			kind: "GarageBucket", metadata: "name: img", spec: "clusterRef: {name: garage}", want: lost,
		},
		"left to a schedule that restores nothing": {
			kind: "GarageBucket", metadata: "name: videos, labels: {size: big}", spec: garage, want: lost,
		},
	} {
		manifest := manifestOf(t, "kind: "+c.kind+", metadata: {"+c.metadata+"}, spec: {"+c.spec+"}")

		got := covered.judge(manifest, func(source client.ObjectKey) bool { return c.isAppsAccount && source.Name == "app" })

		if got != c.want {
			t.Errorf("%s: verdict = %s, want %s", name, got, c.want)
		}
	}
}
