package controller

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

const (
	// maxOriginSilence allows for one reconnection. An origin sends a heartbeat every second, and the server
	// reconnects after 10 to 20 seconds without one.
	maxOriginSilence = 30 * time.Second
	// maxOrigins and maxOriginText are the limits of the status.
	maxOrigins    = 64
	maxOriginText = 512
	// neverActive is the Active of an origin that has sent nothing yet.
	neverActive = -1
)

// observeOrigins returns the state of a stream's origins, with the disconnected ones first.
func observeOrigins(stream *jsapi.Info) []v1beta1.OriginStatus {
	reported := slices.Clone(stream.Sources)
	if stream.Mirror != nil {
		reported = append(reported, *stream.Mirror)
	}

	// The server omits an origin until it has tried to reach it.
	for _, origin := range configuredOrigins(stream) {
		if !slices.ContainsFunc(reported, func(o jsapi.Origin) bool { return o.Name == origin.Name }) {
			origin.Active = neverActive
			reported = append(reported, origin)
		}
	}

	list := lists.Map(reported, func(origin jsapi.Origin) v1beta1.OriginStatus {
		return originStatus(origin, stream.Time)
	})
	slices.SortFunc(list, func(a, b v1beta1.OriginStatus) int {
		switch {
		case !*a.Connected && *b.Connected:
			return -1
		case *a.Connected && !*b.Connected:
			return 1
		}
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(b.Lag, a.Lag))
	})
	return list[:min(len(list), maxOrigins)]
}

// configuredOrigins returns the origins in a stream's configuration.
func configuredOrigins(stream *jsapi.Info) (list []jsapi.Origin) {
	entries, _ := stream.Config["sources"].([]any)
	if mirror := stream.Config["mirror"]; mirror != nil {
		entries = []any{mirror}
	}
	text, _ := json.Marshal(entries) // it was decoded from JSON
	_ = json.Unmarshal(text, &list)
	return list
}

func originStatus(origin jsapi.Origin, now time.Time) v1beta1.OriginStatus {
	name := cmp.Or(origin.Name, "unknown")
	if origin.External.API != "" {
		name += " (" + origin.External.API + ")"
	}

	connected := origin.Error == nil && origin.Active >= 0 && origin.Active <= maxOriginSilence
	status := v1beta1.OriginStatus{
		Name:      msgfmt.Truncate(name, maxOriginText),
		Connected: &connected,
		Lag:       int64(min(origin.Lag, math.MaxInt64)),
	}

	if !connected && origin.Active >= 0 {
		status.LastContact = new(metav1.NewTime(now.Add(-origin.Active).Truncate(time.Second)))
	}
	if origin.Error != nil {
		status.Error = msgfmt.Truncate(origin.Error.Error(), maxOriginText)
	}
	return status
}

// describeDisconnected describes the origins that are not connected, or returns "".
func describeDisconnected(list []v1beta1.OriginStatus) string {
	var causes []string
	for _, origin := range list {
		if !ptr.Deref(origin.Connected, false) {
			causes = append(causes, fmt.Sprintf("%s: %s", origin.Name, cmp.Or(origin.Error, "no reply")))
		}
	}
	return msgfmt.Reasons(causes)
}

// lagMetrics exports the lag of each origin. It is more recent than the status, which is written less often.
type lagMetrics struct{ lag *prometheus.GaugeVec }

// newLagMetrics registers the metrics.
func newLagMetrics(registry prometheus.Registerer) lagMetrics {
	m := lagMetrics{lag: prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "nats_operator_origin_lag_messages",
		Help: "Number of messages left to replicate from a mirror or source.",
	}, []string{"kind", "namespace", "name", "origin"})}
	registry.MustRegister(m.lag)
	return m
}

// set replaces the series of a resource.
func (m lagMetrics) set(kind string, key client.ObjectKey, list []v1beta1.OriginStatus) {
	m.lag.DeletePartialMatch(prometheus.Labels{"kind": kind, "namespace": key.Namespace, "name": key.Name})
	for _, origin := range list { // a stream can source the same origin with several filters
		m.lag.WithLabelValues(kind, key.Namespace, key.Name, origin.Name).Add(float64(origin.Lag))
	}
}
