package pendingrevocation

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
)

const listTimeout = 3 * time.Second

// Gauge returns the number of records of the given kinds. It lists them at each scrape, so the value survives a restart
// and falls when a record is deleted. After an error, it repeats the previous value.
func (r Recorder) Gauge(live client.Reader, kinds ...string) prometheus.GaugeFunc {
	var count atomic.Int64
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "holdfast_unrevoked_credentials",
		Help: "Number of credentials that may still be valid although their resource was deleted.",
	}, func() float64 {
		ctx, cancel := context.WithTimeout(context.Background(), listTimeout)
		defer cancel()
		if records, err := r.List(ctx, live, kinds...); err != nil {
			log.Log.Error(err, "Cannot count the unrevoked credentials")
		} else {
			count.Store(int64(len(records)))
		}
		return float64(count.Load())
	})
}
