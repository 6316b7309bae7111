package storage

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func TestOnlyAStoreBeyondItsLimitIsFull(t *testing.T) {
	for name, tc := range map[string]struct {
		memory, file settled.Store
		want         string
	}{
		"files":                      {file: mebibytes(101, 0, 100), want: "q-0 has reached its maxFileStore of 100Mi"},
		"memory":                     {memory: mebibytes(11, 0, 10), want: "q-0 has reached its maxMemoryStore of 10Mi"},
		"a stream has reserved all":  {file: mebibytes(100, 100, 100)},
		"JetStream is not up so far": {file: mebibytes(1, 0, 0)},
	} {
		servers, verdict := reporting(tc.memory, tc.file)

		got := Pressure(servers, verdict, nil)

		isFull := got != nil && got.Reason == v1beta1.ReasonFull
		if isFull != (tc.want != "") || isFull && !strings.Contains(got.Message, tc.want) {
			t.Errorf("%s: Pressure = %+v, want %q", name, got, tc.want)
		}
		if usage := Usage(servers[0], verdict, v1beta1.StorageUsage{}); (usage.Full != nil) != isFull {
			t.Errorf("%s: Usage = %+v, want full to be %t", name, usage, isFull)
		}
	}
}

func TestUsageFollowsOnlyWholePercents(t *testing.T) {
	previous := v1beta1.StorageUsage{LimitBytes: 200 << 20, UsedPercent: 50}
	for usedMebibytes, want := range map[int64]int32{99: 50, 101: 50, 102: 51, 20: 10} {
		servers, verdict := reporting(settled.Store{}, mebibytes(usedMebibytes, 0, 1024))

		got := Usage(servers[0], verdict, previous)

		if diff := cmp.Diff(v1beta1.StorageUsage{LimitBytes: 200 << 20, UsedPercent: want}, got); diff != "" {
			t.Errorf("%d MiB (-want +got):\n%s", usedMebibytes, diff)
		}
	}
}

func TestSilentServerIsNotKnownToBeFull(t *testing.T) {
	servers, _ := reporting(settled.Store{}, settled.Store{})

	got := Usage(servers[0], settled.Verdict{}, v1beta1.StorageUsage{UsedPercent: 100, Full: new(true)})

	if diff := cmp.Diff(v1beta1.StorageUsage{UsedPercent: 100}, got); diff != "" {
		t.Errorf("Usage (-want +got):\n%s", diff)
	}
}

func TestFullMemoryStoreDoesNotPointAtFiles(t *testing.T) {
	got := wait.Describe(CheckRoom(reporting(mebibytes(11, 0, 10), mebibytes(1, 0, 100))))

	if !strings.Contains(got, "of the memory streams") || strings.Contains(got, "volume") {
		t.Errorf("CheckRoom = %q, want remedies for memory streams only", got)
	}
}
