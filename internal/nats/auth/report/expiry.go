package report

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-dev/holdfast/internal/nats/auth/refs"
)

var expiryMetric = prometheus.NewDesc("nats_operator_account_jwt_expiry_seconds",
	"Seconds until the account's current JWT expires. Absent if it never expires.",
	[]string{"kind", "namespace", "name"}, nil)

// Expiry computes the time to expiry at each scrape, so the value falls even if reconciles are stuck.
type Expiry struct {
	mu    sync.Mutex
	times map[refs.ID]int64
}

// NewExpiry returns a collector without series.
func NewExpiry() *Expiry { return &Expiry{times: map[refs.ID]int64{}} }

// Set records an expiry in Unix seconds. Zero removes the series.
func (c *Expiry) Set(id refs.ID, expires int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if expires == 0 {
		delete(c.times, id)
		return
	}
	c.times[id] = expires
}

// Describe implements prometheus.Collector.
func (c *Expiry) Describe(descriptions chan<- *prometheus.Desc) {
	descriptions <- expiryMetric
}

// Collect implements prometheus.Collector.
func (c *Expiry) Collect(found chan<- prometheus.Metric) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, expires := range c.times {
		remaining := time.Until(time.Unix(expires, 0)).Seconds()
		found <- prometheus.MustNewConstMetric(expiryMetric, prometheus.GaugeValue, remaining, id.Kind, id.Namespace, id.Name)
	}
}
