package env

import (
	"fmt"

	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-dev/holdfast/api/common"
)

// Waits returns status.waits of an object.
func (f *Fixture) Waits(kind, name string) common.Waits {
	f.Helper()
	var parsed struct {
		Status struct {
			Waits common.Waits `json:"waits"`
		} `json:"status"`
	}
	f.Must(runtime.DefaultUnstructuredConverter.FromUnstructured(Get(f, name, f.Object(kind, name)).Object, &parsed))
	return parsed.Status.Waits
}

// AwaitGate waits until the object has a wait at the gate, with a patience such as "0s", "15m0s" or "unlimited".
func (f *Fixture) AwaitGate(kind, name, gate, patience string) {
	f.Helper()
	f.Eventually(func() map[string]string {
		closed := map[string]string{}
		for _, w := range f.Waits(kind, name) {
			closed[w.Gate] = "unlimited"
			if w.Deadline != nil {
				closed[w.Gate] = fmt.Sprint(w.Deadline.Sub(w.Since.Time))
			}
		}
		return closed
	}).Should(gomega.HaveKeyWithValue(gate, patience), "%s %s", kind, name)
}
