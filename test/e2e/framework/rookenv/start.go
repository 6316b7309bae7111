//go:build linux

// Package rookenv runs Ceph with three raw OSDs and the replacement controller on a one-node local cluster. The node
// sees no block devices except the loop devices that this package creates.
//
// By default the OSDs run from stand-ins for Rook's Deployments. If ROOK_DIR is set, the Rook operator in that
// directory creates the Ceph cluster instead. CONTRIBUTING.md lists the files that it must contain.
package rookenv

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/realceph"
	"github.com/holdfast-dev/holdfast/test/support/rookfixture"
)

// The shape of the Ceph cluster.
const (
	Namespace = "rook-ceph"
	Node      = "node-0"
	SpareNode = "node-1"
	OSDs      = 3

	diskBytes = 6 << 30
)

//go:embed manifests
var manifests embed.FS

// Env is a local Kubernetes cluster with Ceph.
type Env struct {
	*framework.Env
	// RookDir is empty if the Rook operator is not running.
	RookDir string
	// Disks holds the disk in each bay.
	Disks [OSDs]*cluster.Disk
	// ExtraOSDs is the number of OSDs that the test has added.
	ExtraOSDs int

	image string
	// slack extends the timeouts for an emulated node.
	slack time.Duration
}

// Up starts a cluster and waits until Ceph is healthy. The caller must call framework.Down, even after an error.
func Up(ctx context.Context, name string, progress io.Writer) (*Env, error) {
	return up(ctx, cluster.Config{Name: name, Nodes: 1, PrivateDevices: true, Progress: progress})
}

// UpWithSpareNode is like Up, and adds SpareNode, which has the images but no Pods. It can move to a virtual machine.
func UpWithSpareNode(ctx context.Context, name string, progress io.Writer) (*Env, error) {
	return up(ctx, cluster.Config{
		Name: name, Nodes: 2, PrivateDevices: true, Progress: progress, NodeMonitorGrace: 10 * time.Minute,
	})
}

// UncordonSpareNode lets Pods run on SpareNode, but keeps those away that can run elsewhere.
func (e *Env) UncordonSpareNode(ctx context.Context) error {
	return errors.Join(e.apply(ctx, "ballast"), e.Run(ctx, "uncordon", SpareNode))
}

func up(ctx context.Context, config cluster.Config) (*Env, error) {
	base, err := framework.Up(ctx, config)
	if err != nil {
		return nil, err
	}
	e := &Env{Env: base, RookDir: os.Getenv("ROOK_DIR")}

	if config.Nodes > 1 {
		e.slack = 25 * time.Minute
		if err := e.Run(ctx, "cordon", SpareNode); err != nil {
			return nil, err
		}
	}

	startCeph := e.startWithoutRook
	if e.RookDir != "" {
		startCeph = e.startWithRook
	}
	for bay := range e.Disks {
		if err := e.Swap(bay, false); err != nil {
			return nil, err
		}
	}
	return e.start(ctx, e.loadImage, e.prepare, startCeph, e.startClient, e.createPool)
}

type step func(context.Context) error

func (e *Env) start(ctx context.Context, steps ...step) (*Env, error) {
	for _, run := range steps {
		if err := run(ctx); err != nil {
			return nil, fmt.Errorf("%w\n%s", err, e.Diagnostics(ctx))
		}
	}
	return e, nil
}

func (e *Env) loadImage(ctx context.Context) error {
	suite := realceph.Stable
	files := realceph.Files(e.Box)
	files["/etc/lvm/lvmlocal.conf"] = filepath.Join(e.Box.Root, "test/e2e/framework/rookenv/image/lvmlocal.conf")
	if e.RookDir != "" {
		suite = realceph.Testing
		e.addRookFiles(files)
	}
	rootfs, err := realceph.RootFS(ctx, e.Box, suite)
	if err != nil {
		return err
	}
	e.image = "holdfast.dev/ceph:" + suite
	archive, err := images.FromRootFS(filepath.Join(e.Box.Cache, "images"), e.image, rootfs, files, rookBinary)
	if err != nil {
		return err
	}
	return e.Cluster.LoadImage(ctx, archive)
}

func (e *Env) prepare(ctx context.Context) error {
	config, err := os.ReadFile(realceph.Files(e.Box)[realceph.Config])
	override := &corev1.ConfigMap{
		ObjectMeta: named("rook-config-override"), Data: map[string]string{"config": string(config)},
	}
	return errors.Join(err,
		e.Client.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: Namespace}}),
		e.Client.Create(ctx, override),
		e.Use(ctx, framework.Rook()),
	)
}

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: Namespace, Name: name} }

func key(name string) client.ObjectKey { return client.ObjectKey{Namespace: Namespace, Name: name} }

func (e *Env) apply(ctx context.Context, name string, replace ...string) error {
	return e.Apply(ctx, Namespace, manifests, "manifests/"+name+".yaml", append(replace, "CEPH_IMAGE", e.image)...)
}

func (e *Env) startPod(ctx context.Context, name string, replace ...string) error {
	if err := e.apply(ctx, name, replace...); err != nil {
		return err
	}
	return e.Run(ctx, "wait", "--for=condition=Ready", fmt.Sprint("--timeout=", 5*time.Minute+e.slack), "pod/"+name)
}

func (e *Env) startWithoutRook(ctx context.Context) error {
	if err := errors.Join(e.Client.Create(ctx, rookfixture.CRD()), e.startPod(ctx, "mon")); err != nil {
		return err
	}

	for _, secret := range []struct{ name, key, command string }{
		{name: "rook-ceph-admin-keyring", key: "keyring", command: "cat /etc/ceph/ceph.client.admin.keyring"},
		{name: "rook-ceph-config", key: "mon_host", command: "echo -n v2:$POD_IP:3300"},
	} {
		value, err := e.Exec(ctx, "mon", "bash", "-c", secret.command)
		object := &corev1.Secret{ObjectMeta: named(secret.name), StringData: map[string]string{secret.key: value}}
		if err := errors.Join(err, e.Client.Create(ctx, object)); err != nil {
			return err
		}
	}

	if err := e.apply(ctx, "cephcluster"); err != nil {
		return err
	}

	owner, err := e.cephCluster(ctx)
	if err != nil {
		return err
	}

	for id, disk := range e.Disks {
		uuid, err := e.Exec(ctx, "mon", "bash", "-ec", fmt.Sprintf(
			"ceph-volume raw prepare --bluestore --data %s >&2; cat /var/lib/ceph/osd/ceph-%d/fsid", disk.Path, id))
		if err != nil {
			return err
		}
		osd := rookfixture.OSD{
			ID: id, Namespace: Namespace, Node: Node, Image: e.image,
			UUID: strings.TrimSpace(uuid), BlockPath: disk.Path, Mode: "raw",
		}
		if err := e.Client.Create(ctx, osd.Deployment(owner)); err != nil {
			return err
		}
	}
	return nil
}

func (e *Env) startClient(ctx context.Context) error {
	var config corev1.Secret
	if err := e.Client.Get(ctx, key("rook-ceph-config"), &config); err != nil {
		return err
	}
	return e.startPod(ctx, "client", "MON_HOST", string(config.Data["mon_host"]))
}

func (e *Env) createPool(ctx context.Context) error {
	if _, err := e.Ceph()(ctx, "osd", "pool", "create", "test", "8"); err != nil {
		return err
	}
	return e.WaitHealthy(ctx)
}

// WaitHealthy waits until exactly the original OSD IDs exist, all are up and in, and all placement groups are clean.
func (e *Env) WaitHealthy(ctx context.Context) error {
	count := OSDs + e.ExtraOSDs
	return framework.Until(ctx, 3*time.Minute+e.slack, "Ceph to be healthy", func(ctx context.Context) (bool, string) {
		osdMap, err := e.Ceph().OSDMap(ctx)
		for id := range count {
			if slot := osdMap.Slots[id]; !slot.Up || !slot.In || len(osdMap.Slots) != count {
				return false, fmt.Sprintf("%+v, %v", osdMap.Slots, err)
			}
		}
		recovery, err := e.Ceph().Recovery(ctx)
		return err == nil && recovery.Unclean == 0, fmt.Sprintf("%d unclean PGs, %v", recovery.Unclean, err)
	})
}
