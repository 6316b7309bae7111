package unrevoked_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	clientevents "k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/unrevoked"
)

func TestRecordIsWrittenOnceInTheOperatorNamespace(t *testing.T) {
	t.Setenv("POD_NAMESPACE", "holdfast")
	api, sent := fake.NewFakeClient(), clientevents.NewFakeRecorder(10)
	recorder := unrevoked.Recorder{Client: api, Events: events.Recorder{Events: sent}}
	for _, cause := range []string{"the server is gone", "a retry has another cause"} {
		if err := recorder.Record(t.Context(), unrevoked.Credential{
			Kind: "GarageKey", Namespace: "eve", Name: "app", ID: "GK1", Server: "http://a:secret@garage", Cause: cause,
		}); err != nil {
			t.Fatal(err)
		}
	}
	var list corev1.ConfigMapList
	err := api.List(t.Context(), &list, client.InNamespace("holdfast"), client.MatchingLabels{unrevoked.Label: "eve"})
	if err != nil || len(list.Items) != 1 || len(sent.Events) != 1 {
		t.Fatalf("got %d records, %d events and error %v", len(list.Items), len(sent.Events), err)
	}
	if diff := cmp.Diff(map[string]string{
		"kind": "GarageKey", "namespace": "eve", "name": "app", "id": "GK1", "server": "http://REDACTED@garage",
		"cause": "the server is gone",
	}, list.Items[0].Data); diff != "" {
		t.Error(diff)
	}
	if event := <-sent.Events; !strings.Contains(event, "GK1") || strings.Contains(event, "secret") {
		t.Error(event)
	}
}
