package reclaim

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// maxRetired limits the annotation if a disk comes up empty at every start. The oldest ID always stays, because it is
// the likeliest to have data.
const maxRetired = 16

// nextDisk returns the ID of the disk behind the server's PVC. It follows the journalled verdict.
func nextDisk(snap observe.Snapshot, server observe.Server) string {
	disk := snap.Disks[server.Name]
	if server.PVC != nil && disk.ID != "" && disk.VolumeUID == string(server.PVC.UID) {
		return disk.ID
	}
	return server.History().Disk
}

// mayBeCopy reports whether the server's PVC is not the one that it last ran on, and may have come with files. A PVC is
// known to start empty only if the StatefulSet creates it, with its labels and for a Pod.
func mayBeCopy(snap observe.Snapshot, server observe.Server) bool {
	previous := snap.Disks[server.Name].VolumeUID
	if previous == "" || previous == string(server.PVC.UID) {
		return false
	}

	isFromUser := server.ScaledToZero() || !server.PVCLabelled(snap.Cluster.Name)
	return isFromUser || server.StoreReport().IsUsed
}

// inheritRetiredDisks returns the annotation that keeps the retired disks of the previous PVC from coming back as a
// copy. It applies once, so that the user can remove it.
func inheritRetiredDisks(snap observe.Snapshot, server observe.Server) map[string]string {
	if server.ConfigMap == nil || server.History().Copied || !mayBeCopy(snap, server) {
		return nil
	}

	retired := string(server.ConfigMap.BinaryData[storecheck.RetiredKey])
	if retired == "" {
		return nil
	}
	return map[string]string{v1beta1.AnnotationRetiredDisks: retired}
}

// retireDisk returns the annotation that adds the PVC's previous disk to the retired ones, if it has another now. A
// standalone server has no peers to mislead, and its earlier disk has the only copy of its streams.
func retireDisk(snap observe.Snapshot, server observe.Server) map[string]string {
	previous := server.History().Disk
	if previous == "" || previous == nextDisk(snap, server) || snap.Cluster.Spec.Replicas == 1 {
		return nil
	}

	isComma := func(r rune) bool { return r == ',' }
	retired := strings.FieldsFunc(server.PVC.Annotations[v1beta1.AnnotationRetiredDisks], isComma)
	retired = append(retired, previous)
	if len(retired) > maxRetired {
		retired = slices.Delete(retired, 1, 2)
	}
	return map[string]string{v1beta1.AnnotationRetiredDisks: strings.Join(retired, ",")}
}

// publishDiskRecords writes the retired disks and the expected contents of each PVC to where the server's next init
// container reads them.
func publishDiskRecords(ctx context.Context, env step.Env, snap observe.Snapshot, memory *Memory) error {
	for _, server := range snap.Known() {
		if server.ConfigMap == nil {
			continue
		}

		files := server.ConfigMap.BinaryData
		retired := files[storecheck.RetiredKey] // which the next PVC may inherit
		if server.PVC != nil {
			retired = []byte(server.PVC.Annotations[v1beta1.AnnotationRetiredDisks])
		}
		contents := memory.expectedContents(snap, server)
		if slices.Equal(files[storecheck.RetiredKey], retired) && slices.Equal(files[storecheck.ContentsKey], contents) {
			continue
		}

		err := apply.Edit(ctx, env.Client, server.ConfigMap, func(config *corev1.ConfigMap) {
			render.SetStoreCheckFile(config, storecheck.RetiredKey, retired)
			render.SetStoreCheckFile(config, storecheck.ContentsKey, contents)
		}, fieldOwner(env))
		if err != nil {
			return fmt.Errorf("recording the disks of %s: %w", server.Name, err)
		}
	}
	return nil
}
