package controller

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

var (
	expiryLabels = []string{"kind", "namespace", "name"}

	accountExpiry = prometheus.NewDesc("nats_operator_account_jwt_expiry_seconds",
		"Seconds until the account's current JWT expires. Absent if it never expires.", expiryLabels, nil)
	userExpiry = prometheus.NewDesc("nats_operator_user_jwt_expiry_seconds",
		"Seconds until the user's current JWT expires. Absent if it never expires.", expiryLabels, nil)
	userLifetime = prometheus.NewDesc("nats_operator_user_jwt_lifetime_seconds",
		"Lifetime of the user's current JWT, in seconds. Absent if it never expires.", expiryLabels, nil)
)

// expiryCollector computes the time to expiry at each scrape, so the value falls even if reconciles are stuck.
type expiryCollector struct {
	mu   sync.Mutex
	jwts map[refs.ID]validity
}

type validity struct {
	expires  int64
	lifetime time.Duration
}

// newExpiryCollector returns a collector without series.
func newExpiryCollector() *expiryCollector { return &expiryCollector{jwts: map[refs.ID]validity{}} }

// forget removes the series of an account or a user.
func (c *expiryCollector) forget(id refs.ID) { c.set(id, validity{}) }

// setAccount records the expiry of an account in Unix seconds. Zero removes the series.
func (c *expiryCollector) setAccount(id refs.ID, expires int64) {
	c.set(id, validity{expires: expires})
}

// setUser is like setAccount, and also records the lifetime of a user's JWT.
func (c *expiryCollector) setUser(id refs.ID, expires int64, lifetime time.Duration) {
	c.set(id, validity{expires: expires, lifetime: lifetime})
}

func (c *expiryCollector) set(id refs.ID, token validity) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if token.expires == 0 {
		delete(c.jwts, id)
		return
	}
	c.jwts[id] = token
}

// Describe implements prometheus.Collector.
func (c *expiryCollector) Describe(descriptions chan<- *prometheus.Desc) {
	descriptions <- accountExpiry
	descriptions <- userExpiry
	descriptions <- userLifetime
}

// Collect implements prometheus.Collector.
func (c *expiryCollector) Collect(found chan<- prometheus.Metric) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for id, token := range c.jwts {
		emit := func(metric *prometheus.Desc, value time.Duration) {
			found <- prometheus.MustNewConstMetric(metric, prometheus.GaugeValue, value.Seconds(),
				id.Kind, id.Namespace, id.Name)
		}
		remaining := time.Until(time.Unix(token.expires, 0))
		if id.Kind == v1beta1.KindNatsUser {
			emit(userExpiry, remaining)
			emit(userLifetime, token.lifetime)
		} else {
			emit(accountExpiry, remaining)
		}
	}
}
