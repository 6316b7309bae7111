//go:build linux

package rookenv

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
)

const rookBinary = "/usr/local/bin/rook"

var rookImage = regexp.MustCompile(`\S*rook/ceph:\S+`)

// HasOwnFlow reports whether ROOK_DIR names a Rook that replaces OSDs itself.
func HasOwnFlow() bool {
	dir := os.Getenv("ROOK_DIR")
	manifest, _ := os.ReadFile(filepath.Join(dir, "operator.yaml")) // Up reports a missing file
	_, tag, _ := strings.Cut(rookImage.FindString(string(manifest)), "rook/ceph:")
	return dir != "" && rookapi.SupportOf([]string{tag}) == rookapi.Native
}

// addRookFiles makes the Ceph image usable as Rook's image too, with the user IDs that Rook assumes.
func (e *Env) addRookFiles(files map[string]string) {
	files[rookBinary] = filepath.Join(e.RookDir, "rook")
	for _, path := range []string{"/etc/passwd", "/etc/group", "/usr/local/sbin/dmsetup"} {
		files[path] = filepath.Join(e.Box.Root, "test/e2e/framework/rookenv/image", filepath.Base(path))
	}
}

func (e *Env) startWithRook(ctx context.Context) error {
	if err := errors.Join(e.installRook(ctx), e.apply(ctx, "cephcluster")); err != nil {
		return err
	}
	return e.waitForRook(ctx)
}

func (e *Env) installRook(ctx context.Context) error {
	// Rook needs the CSI operator's CRDs, but the tests use no CSI driver.
	return errors.Join(
		e.createFromRookDir(ctx, "crds.yaml"),
		e.createFromRookDir(ctx, "csi-operator.yaml", "CustomResourceDefinition"),
		e.createFromRookDir(ctx, "common.yaml"),
		e.Run(ctx, "wait", "--for=condition=Established", "--timeout=2m", "crd", "--all"),
		e.createFromRookDir(ctx, "operator.yaml", "ConfigMap", "Deployment"),
	)
}

// createFromRookDir creates a manifest's objects of the given kinds, or all of them.
func (e *Env) createFromRookDir(ctx context.Context, file string, kinds ...string) error {
	content, err := os.ReadFile(filepath.Join(e.RookDir, file))
	if err != nil {
		return err
	}
	text := strings.ReplaceAll(string(content), `ALLOW_LOOP_DEVICES: "false"`, `ALLOW_LOOP_DEVICES: "true"`)
	objects, err := framework.Decode([]byte(rookImage.ReplaceAllString(text, e.image)))
	for _, object := range objects {
		if len(kinds) == 0 || slices.Contains(kinds, object.GetKind()) {
			err = errors.Join(err, client.IgnoreAlreadyExists(e.Client.Create(ctx, object)))
		}
	}
	return err
}

func (e *Env) cephCluster(ctx context.Context) (*unstructured.Unstructured, error) {
	object := &unstructured.Unstructured{}
	object.SetGroupVersionKind(rookapi.ClusterKind)
	return object, e.Client.Get(ctx, key("test"), object)
}

func (e *Env) waitForRook(ctx context.Context) error {
	return framework.Until(ctx, 10*time.Minute+e.slack, "Rook to reconcile", func(ctx context.Context) (bool, string) {
		object, err := e.cephCluster(ctx)
		observed, _, _ := unstructured.NestedInt64(object.Object, "status", "observedGeneration")
		return err == nil && observed == object.GetGeneration(), fmt.Sprint(object.Object["status"], err)
	})
}

// ReconcileRook changes an irrelevant setting of the CephCluster and waits until Rook has reconciled it successfully.
func (e *Env) ReconcileRook(ctx context.Context) error {
	patch := fmt.Sprintf(`{"spec":{"annotations":{"cleanup":{"changed":"%d"}}}}`, time.Now().Unix())
	if err := e.Run(ctx, "patch", "cephcluster/test", "--type=merge", "--patch", patch); err != nil {
		return err
	}
	return e.waitForRook(ctx)
}
