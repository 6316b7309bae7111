package account

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// RecordPush updates status.distribution, and reports whether a server has just received the JWT. behind names the
// servers that did not confirm it, and needed is true if a server had another one.
func (s *State) RecordPush(total int, behind []string, needed bool, now time.Time) bool {
	current := int32(total - len(behind))
	previous := ptr.Deref(s.Status.Distribution, v1beta1.Distribution{})
	if current == 0 && !s.WasPushed() {
		return false
	}

	s.Status.Distribution = &v1beta1.Distribution{
		Servers:      new(int32(total)),
		Current:      &current,
		Behind:       bounded(behind, maxServersBehind, maxServerNameBytes),
		LastPushTime: previous.LastPushTime,
	}

	// Retries against a server that keeps rejecting the JWT must not update the status each time.
	received := needed && (len(behind) == 0 || current > ptr.Deref(previous.Current, 0))
	if received {
		s.Status.Distribution.LastPushTime = new(metav1.Unix(now.Unix(), 0))
	}
	return received
}

// bounded fits external text into a status list of at most count entries of size bytes.
func bounded(list []string, count, size int) []string {
	return lists.Map(list[:min(len(list), count)], func(entry string) string { return msgfmt.Truncate(entry, size) })
}
