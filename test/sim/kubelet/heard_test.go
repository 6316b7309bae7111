//go:build integration

package kubelet

import "testing"

// What a probe found just before its process was halted does not tell anybody of that.
func TestHaltIsNotHeardOf(t *testing.T) {
	halted := &process{}
	halted.frozen.Store(true)
	for _, v := range []verdict{isServing, isUnready, isDead} {
		for _, ready := range []bool{true, false} {
			w := &worker{ready: ready}
			if dead := w.heard(t.Context(), halted, v); dead || w.ready != ready {
				t.Errorf("after verdict %d its Pod reads ready: %t, want %t as before; it is to end: %t", v, w.ready, ready, dead)
			}
		}
	}
}
