package nodecheck

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

// cephDaemons maps the app label of Rook's Pods to the daemon's type and the label with its ID. Both are empty for a
// daemon without an ok-to-stop check, for which only Rook's PodDisruptionBudget counts.
var cephDaemons = map[string]struct{ daemon, idLabel string }{
	"rook-ceph-osd": {daemon: "osd", idLabel: rookapi.LabelOSD},
	"rook-ceph-mon": {daemon: "mon", idLabel: "mon"},
	"rook-ceph-mds": {daemon: "mds", idLabel: "mds"},
	"rook-ceph-mgr": {},
	"rook-ceph-rgw": {},
}

// inspectCeph runs Ceph's own checks in the Rook toolbox.
func (c *Cluster) inspectCeph(ctx context.Context, s *kube.Session, onNode []corev1.Pod) error {
	clusters, err := kube.List(ctx, s, rookapi.ClusterKind, client.InNamespace(c.Namespace))
	if len(clusters) > 0 {
		c.Name = clusters[0].GetName()
	}

	toolbox, toolboxErr := s.Toolbox(ctx, c.Namespace)
	if err := cmp.Or(err, toolboxErr); err != nil {
		return err
	}

	c.askCeph(onNode, func(command []string) error {
		_, err := toolbox(ctx, command[1:]...)
		return err
	})
	return nil
}

// askCeph runs ok-to-stop once for each type of daemon on the Node, and adds the answers as findings.
func (c *Cluster) askCeph(onNode []corev1.Pod, run func(command []string) error) {
	ids := map[string][]string{}
	for _, pod := range onNode {
		if kind := cephDaemons[pod.Labels["app"]]; kind.daemon != "" && pod.Namespace == c.Namespace {
			ids[kind.daemon] = append(ids[kind.daemon], pod.Labels[kind.idLabel])
		}
	}

	for _, daemon := range slices.Sorted(maps.Keys(ids)) {
		command := append([]string{"ceph", daemon, "ok-to-stop"}, ids[daemon]...)
		err := run(command)
		shown := strings.Join(command, " ")
		switch {
		case err == nil:
			c.add(Safe, fmt.Sprintf("%q succeeded", shown))
		case strings.Contains(err.Error(), "EBUSY"):
			c.add(Unsafe, fmt.Sprintf("%q failed: %v", shown, err))
		default:
			c.add(Unknown, fmt.Sprintf("Cannot run %q: %v", shown, err))
		}
	}
}
