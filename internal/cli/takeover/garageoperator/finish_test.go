package garageoperator

import (
	"errors"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
)

func TestTakeoverWaitsForTheKeysThatWereReady(t *testing.T) {
	const (
		key = `{apiVersion: garage.rajsingh.info/v1beta1, kind: GarageKey, metadata: {name: app, namespace: shop},
  status: {%s}}`
		ready  = `conditions: [{type: Ready, status: "True"}]`
		denied = `conditions: [{type: Ready, status: "False", message: No grant allows it.}]`
	)
	for name, tc := range map[string]struct {
		before, now string
		isDeleted   bool
		want        string
	}{
		"ready again":     {before: ready, now: ready},
		"not reconciled":  {before: "phase: Ready", now: "accessKeyId: GK1", want: "GarageKey shop/app is not Ready"},
		"lost its access": {before: ready, now: denied, want: "No grant allows it"},
		"never worked":    {before: denied, now: denied},
		"deleted":         {before: ready, isDeleted: true},
	} {
		api := fake.NewClientBuilder().WithScheme(runtime.NewScheme())
		if !tc.isDeleted {
			api = api.WithObjects(decode[object](t, key, tc.now))
		}
		s := Source{Client: api.Build(), objects: objects{*decode[object](t, key, tc.before)}}

		err := s.awaitResources(t.Context())

		waiting, isWaiting := errors.AsType[*takeover.WaitingError](err)
		if tc.want == "" && err != nil {
			t.Errorf("%s: err = %v, want nil", name, err)
		}
		if tc.want != "" && (!isWaiting || !strings.Contains(waiting.Reason, tc.want)) {
			t.Errorf("%s: err = %v, want a wait with %q", name, err, tc.want)
		}
	}
}
