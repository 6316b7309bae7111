package render

import (
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

// All times are in seconds.
const (
	defaultLameDuckDuration    = 120
	defaultLameDuckGracePeriod = 10
	// shutdownTime is what a Pod's termination grace period adds to lame duck mode, for the server to flush its streams.
	shutdownTime = 180
	// minShutdownTime is the least that podTemplate can reduce shutdownTime to.
	minShutdownTime = 30
)

func lameDuckDuration(spec v1beta1.LameDuck) int32 {
	return int32(spec.Duration.Or(defaultLameDuckDuration * time.Second).Seconds())
}

func lameDuckGracePeriod(spec v1beta1.LameDuck) int32 {
	return int32(spec.GracePeriod.Or(defaultLameDuckGracePeriod * time.Second).Seconds())
}

// formatSeconds returns a duration for nats.conf. The text is part of the revision, so another format would restart
// every server.
func formatSeconds(seconds int32) string {
	if seconds%60 == 0 {
		return fmt.Sprintf("%dm", seconds/60)
	}
	return fmt.Sprintf("%ds", seconds)
}
