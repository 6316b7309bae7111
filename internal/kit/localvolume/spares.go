package localvolume

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	storagevolume "k8s.io/component-helpers/storage/volume"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	// volumesPerPage limits the memory that a list of all PersistentVolumes takes.
	volumesPerPage = 500
	// sparesMaxAge is how long a prediction is reused while no member is lost and no PVC changes.
	sparesMaxAge = 10 * time.Minute
)

// A Member is a server or node whose successor would need volumes.
type Member struct {
	Name string
	PVCs []corev1.PersistentVolumeClaim
	// NodeGone is true if its Node no longer exists. EmptyDisk is true if it needs a successor although its Node exists,
	// so that the volumes there count too.
	NodeGone, EmptyDisk bool
}

func (m Member) isLost() bool { return m.NodeGone || m.EmptyDisk }

// Spares predicts whether the successors of one cluster's members would get volumes. The zero value is ready to use.
//
// That takes a list of all PersistentVolumes, so it remembers the prediction for a healthy cluster, which only warns.
// The prediction for a lost member decides about its disk, and is never remembered.
type Spares struct {
	// versions identifies the PVCs for which missing was found at readAt.
	versions []string
	missing  []string
	readAt   time.Time
}

// MissingFor names the members for which new PVCs could not all be bound on one Node. If a request fails, it names the
// member only if that is lost. It sends no request about a PVC that was provisioned dynamically. live must not be a
// cache.
func (s *Spares) MissingFor(ctx context.Context, live client.Reader, members []Member, now time.Time) []string {
	versions := pvcVersions(members)
	isReusable := !slices.ContainsFunc(members, Member.isLost)
	if isReusable && slices.Equal(versions, s.versions) && now.Sub(s.readAt) < sparesMaxAge {
		return s.missing
	}

	var missing []string
	search := spareSearch{live: live}
	for _, member := range members {
		lacks, err := search.lacksVolumes(ctx, member)
		if err != nil {
			lacks = member.isLost()
			isReusable = false
		}
		if lacks {
			missing = append(missing, member.Name)
		}
	}

	*s = Spares{}
	if isReusable {
		*s = Spares{versions: versions, missing: missing, readAt: now}
	}
	return missing
}

func pvcVersions(members []Member) (versions []string) {
	for _, member := range members {
		for _, pvc := range member.PVCs {
			versions = append(versions, string(pvc.UID)+"/"+pvc.ResourceVersion)
		}
	}
	return versions
}

// A spareSearch lists the PersistentVolumes at most once.
type spareSearch struct {
	live      client.Reader
	isListed  bool
	available []*corev1.PersistentVolume
	listErr   error
}

func (s *spareSearch) lacksVolumes(ctx context.Context, member Member) (bool, error) {
	var static []corev1.PersistentVolumeClaim
	ownNode := ""
	for _, pvc := range member.PVCs {
		node, err := s.nodeOfStatic(ctx, &pvc)
		if err != nil {
			return false, err
		}
		if node != "" {
			static = append(static, pvc)
			ownNode = node
		}
	}
	if len(static) == 0 {
		return false, nil
	}
	if err := s.list(ctx); err != nil {
		return false, err
	}

	byNode := map[string][]*corev1.PersistentVolume{} // "" has those that any Node may be able to mount
	for _, volume := range s.available {
		node := pinnedNode(volume, &static[0])
		byNode[node] = append(byNode[node], volume)
	}
	for node, volumes := range byNode {
		isUsable := node != ownNode || member.EmptyDisk
		if isUsable && canBindAll(static, slices.Concat(volumes, byNode[""])) {
			return false, nil
		}
	}
	return true, nil
}

func canBindAll(pvcs []corev1.PersistentVolumeClaim, volumes []*corev1.PersistentVolume) bool {
	taken := map[string]*corev1.PersistentVolume{}
	for _, pvc := range pvcs {
		// It fails only for an invalid selector, which no volume matches.
		spare, _ := storagevolume.FindMatchingVolume(&pvc, volumes, nil, taken,
			false /* delayBinding */, true /* hasAttributesClasses */)
		if spare == nil {
			return false
		}
		taken[spare.Name] = spare
	}
	return true
}

// nodeOfStatic returns the Node of the PVC's volume if only an administrator creates such volumes, and otherwise "". A
// static provisioner does not count, because it adds the volumes of each new Node.
func (s *spareSearch) nodeOfStatic(ctx context.Context, pvc *corev1.PersistentVolumeClaim) (string, error) {
	if pvc.Spec.StorageClassName == nil || pvc.Annotations[storagevolume.AnnStorageProvisioner] != "" {
		return "", nil
	}

	if name := *pvc.Spec.StorageClassName; name != "" { // PVCs and volumes can name a class that does not exist
		class := storagev1.StorageClass{Provisioner: storagevolume.NotSupportedProvisioner}
		err := client.IgnoreNotFound(s.live.Get(ctx, client.ObjectKey{Name: name}, &class))
		if err != nil || class.Provisioner != storagevolume.NotSupportedProvisioner {
			return "", err
		}
	}

	volume, err := VolumeOf(ctx, s.live, pvc)
	if err != nil || volume == nil || volume.Annotations[storagevolume.AnnDynamicallyProvisioned] != "" {
		return "", err
	}
	return pinnedNode(volume, pvc), nil
}

func (s *spareSearch) list(ctx context.Context) error {
	for next := ""; !s.isListed; {
		var page corev1.PersistentVolumeList
		s.listErr = s.live.List(ctx, &page, client.Limit(volumesPerPage), client.Continue(next))
		for _, volume := range page.Items {
			if volume.Spec.ClaimRef == nil || volume.Spec.ClaimRef.UID == "" { // or reserved by name
				s.available = append(s.available, &volume)
			}
		}

		next = page.Continue
		s.isListed = s.listErr != nil || next == ""
	}
	return s.listErr
}
