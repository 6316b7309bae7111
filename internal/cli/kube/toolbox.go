package kube

import (
	"cmp"
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	rookcontroller "github.com/holdfast-dev/holdfast/internal/rook/controller"
)

// Toolbox returns a client that runs ceph commands in the Rook toolbox. If there is no toolbox, every command fails.
func (s *Session) Toolbox(ctx context.Context, namespace string) (ceph.Client, error) {
	var toolboxes corev1.PodList
	run, err := rookcontroller.NewExec(s.Config)
	listErr := s.List(ctx, &toolboxes, client.InNamespace(namespace),
		client.MatchingLabels{"app": "rook-ceph-tools"}, client.MatchingFields{"status.phase": "Running"})
	if err := cmp.Or(err, listErr); err != nil {
		return nil, err
	}

	return func(ctx context.Context, args ...string) ([]byte, error) {
		if len(toolboxes.Items) == 0 {
			return nil, errors.New("the Rook toolbox (rook-ceph-tools) is not running")
		}
		if args[0] != ceph.Rados {
			args = append([]string{"ceph"}, args...)
		}
		return run(ctx, &toolboxes.Items[0], args)
	}, nil
}
