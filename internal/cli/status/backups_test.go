package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	backup "github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	nats "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

// copyOf returns an entry of a schedule's status.copies. Without an age, the stream has no copy.
func copyOf(source, stream string, age time.Duration) string {
	if age == 0 {
		return fmt.Sprintf("{kind: Stream, source: %s, name: %s}", source, stream)
	}
	return fmt.Sprintf("{kind: Stream, source: %s, name: %s, run: r1, startedAt: %q}",
		source, stream, time.Now().Add(-age).Format(time.RFC3339))
}

func TestBackupIsAsOldAsItsWorstPart(t *testing.T) {
	const recent, old = 6 * time.Hour, 30 * 24 * time.Hour
	ofOtherCluster := slices.Repeat([]string{copyOf("far", "x", old)}, backup.MaxCopies)
	for name, tc := range map[string]struct {
		source string
		copies []string
		want   string
	}{
		"another account is older": {
			source: "billing", copies: []string{copyOf("billing", "s", old)},
			want: "Backup verified 30d ago for 2 of 500 streams: run r1 of schedule demo/",
		},
		"the same stream has an older copy": {
			source: "orders", copies: []string{copyOf("orders", "s", old)},
			want: "Backup verified 6h ago for 1 of 500 streams",
		},
		"another schedule has the missing stream": {
			source: "orders", copies: []string{copyOf("orders", "s", 0)},
			want: "Backup verified 6h ago for 1 of 500 streams",
		},
		"a stream has no copy": {
			source: "billing", copies: []string{copyOf("billing", "s", 0)},
			want: "has no verified copy of billing/s; verified 6h ago for 1 of 500 streams",
		},
		"a schedule has never run": {
			source: "billing",
			want:   "has no verified copy of its data yet; verified 6h ago for 1 of 500 streams",
		},
		"newer copies are cut from the list": {source: "billing", copies: ofOtherCluster, want: "Backup verified 30d ago:"},
	} {
		for _, scheduleName := range []string{"first", "third"} {
			t.Run(name+"/"+scheduleName, func(t *testing.T) {
				s := sessionWith(t, slices.Concat(natsWith(t, func(*nats.NatsClusterStatus) {}), []client.Object{
					objectWith(t, "NatsConnection demo/orders", "spec: {servers: ['nats://demo.demo.svc']}"),
					objectWith(t, "NatsConnection demo/billing", "spec: {servers: ['nats://demo.demo.svc']}"),
					scheduleWith(t, "second", "orders", copyOf("orders", "s", recent)),
					scheduleWith(t, scheduleName, tc.source, tc.copies...),
				}))

				report, err := Read(t.Context(), s, "nats/demo")
				if err := cmp.Or(err, report.AddBackups(t.Context(), s, false)); err != nil {
					t.Fatal(err)
				}

				expectText(t, report, tc.want)
			})
		}
	}
}

func scheduleWith(t *testing.T, name, connection string, copies ...string) client.Object {
	t.Helper()
	return objectWith(t, backup.KindSchedule+" demo/"+name, fmt.Sprintf(
		"status: {observedGeneration: 1, sources: [{kind: NatsConnection, name: %s}], copies: [%s]}",
		connection, strings.Join(copies, ", ")))
}
