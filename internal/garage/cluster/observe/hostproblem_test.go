package observe

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

// The logs are from Garage 2.2.0, with a limited address space and without IPv6 sockets.
func TestCrashNamesTheFieldThatTheKernelDoesNotSupport(t *testing.T) {
	const unsupported = "Address family not supported by protocol"
	for name, c := range map[string]struct{ log, want string }{
		"39-bit addresses": {
			log: "Error: Unable to open metadata db: OutOfMemory error while trying to open LMDB database. This can " +
				"happen if your operating system is not allowing you to use sufficient virtual memory address space.",
			want: "spec.database.lmdbMapSize",
		},
		"RPC listener without IPv6": {
			log: "called `Result::unwrap()` on an `Err` value: " +
				`Os { code: 97, kind: Uncategorized, message: "` + unsupported + `" }` + "\nBACKTRACE:\n   0: <unknown>",
			want: "spec.network.rpcBindAddress",
		},
		"S3 listener without IPv6": {
			log:  "S3 API server exited with error: IO error: " + unsupported + " (os error 97)\n   0: <unknown>",
			want: "bindAddress of s3Api",
		},
		"another crash after dialing an IPv6 peer": {
			log:  "IO error: " + unsupported + " (os error 97)\nError: MDB_INVALID",
			want: "exit code 1: Error: MDB_INVALID",
		},
	} {
		exit := &corev1.ContainerStateTerminated{ExitCode: 1, Message: c.log}
		pod := &corev1.Pod{}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{
			{Name: render.ContainerGarage, State: corev1.ContainerState{Terminated: exit}},
		}
		node := Node{GarageNode: &v1beta1.GarageNode{}, Pod: pod}

		if got := ExplainPods(t.Context(), nil, Nodes{node}, time.Now())[node.Name()]; !strings.Contains(got, c.want) {
			t.Errorf("%s: the problem is %q, want %q in it", name, got, c.want)
		}
	}
}
