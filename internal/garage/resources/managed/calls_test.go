package managed

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/onsi/gomega"
)

func TestReconcilesShareTheSpareCallsAndKeepOneEach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gomega.NewWithT(t)
		const requests = 20
		var borrowed, started, handled atomic.Int32
		answer := make(chan struct{})
		reconcile := func() {
			calls := newCalls(&borrowed)
			for range requests {
				calls.Go(func() func() {
					started.Add(1)
					<-answer
					return func() { handled.Add(1) }
				})
			}
			calls.Wait()
		}

		go reconcile()
		synctest.Wait()
		g.Expect(started.Load()).To(gomega.BeEquivalentTo(spareCalls + 1))

		go reconcile()
		synctest.Wait()
		g.Expect(started.Load()).To(gomega.BeEquivalentTo(spareCalls + 2))

		close(answer)
		synctest.Wait()
		g.Expect(handled.Load()).To(gomega.BeEquivalentTo(2 * requests))
		g.Expect(borrowed.Load()).To(gomega.BeZero())
	})
}
