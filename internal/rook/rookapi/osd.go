package rookapi

import (
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/imageref"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// The annotations of an OSD's Deployment. The first three have the same meaning in Rook 1.21.
const (
	// AnnotationReplace requests the replacement of an OSD's disk.
	//   - On: OSD Deployment
	//   - Value: `yes-really-replace-osd-ID`
	//   - Cancel: Remove it before the OSD is destroyed
	AnnotationReplace = "osd.rook.io/replace"
	// AnnotationInProgress marks an accepted request.
	AnnotationInProgress = "osd.rook.io/replace-in-progress"
	// AnnotationReadyForSwap tells the user to swap the disk.
	AnnotationReadyForSwap = "osd.rook.io/replace-ready-for-swap"
	// AnnotationStatus holds the current reason and message.
	AnnotationStatus = "osd.rook.io/replace-status"
	// AnnotationWaits holds the current reason and message as JSON, in the format of status.waits.
	AnnotationWaits = "osd.rook.io/replace-waits"
	// AnnotationForceSmallerDisk permits a new disk that is smaller than the old one.
	//   - On: OSD Deployment
	//   - Value: `osd.ID`
	AnnotationForceSmallerDisk = "osd.rook.io/force-smaller-disk"
	// AnnotationAcceptDegraded permits a replacement without a drain.
	//   - On: OSD Deployment
	//   - Value: `osd.ID`
	AnnotationAcceptDegraded = "osd.rook.io/accept-degraded"
	// AnnotationAcceptNoSpare lets a replacement without a drain leave only min_size replicas.
	//   - On: OSD Deployment
	//   - Value: `osd.ID`
	AnnotationAcceptNoSpare = "osd.rook.io/accept-no-spare"
	// AnnotationAcceptWipe permits wiping a used disk that was inserted as the replacement.
	//   - On: OSD Deployment
	//   - Value: The disk's serial number
	AnnotationAcceptWipe = "osd.rook.io/accept-wipe"
)

// Rook's labels.
const (
	LabelCluster        = "rook_cluster"
	LabelOSD            = "ceph-osd-id"
	LabelPVC            = "ceph.rook.io/pvc"
	LabelVersion        = "rook-version"
	LabelCephVersion    = "ceph-version"
	LabelDoNotReconcile = "ceph.rook.io/do-not-reconcile"
)

const (
	envUUID      = "ROOK_OSD_UUID"
	envBlockPath = "ROOK_BLOCK_PATH"
	envMode      = "ROOK_CV_MODE"
)

// DeploymentName returns the name of an OSD's Deployment.
func DeploymentName(id int) string { return "rook-ceph-osd-" + strconv.Itoa(id) }

// Confirmation returns the value of AnnotationReplace that requests the replacement of an OSD.
func Confirmation(id int) string { return "yes-really-replace-osd-" + strconv.Itoa(id) }

// IDOf returns the ID of the OSD that a Deployment runs. It returns false for other Deployments, including the copy
// that "kubectl rook-ceph maintenance" creates with the same labels.
func IDOf(d metav1.Object) (int, bool) {
	id, err := strconv.Atoi(d.GetLabels()[LabelOSD])
	return id, err == nil && d.GetName() == DeploymentName(id)
}

// Ref returns an OSD's Deployment with only its identity, for events and commands.
func Ref(namespace string, id int) *appsv1.Deployment {
	return &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{
		Namespace: namespace,
		Name:      DeploymentName(id),
		Labels:    map[string]string{LabelOSD: strconv.Itoa(id)},
	}}
}

// Consent returns the request or the permission that an annotation of an OSD's Deployment gives.
func Consent(d *appsv1.Deployment, key string) consent.Consent {
	id, _ := IDOf(d)
	if key == AnnotationReplace {
		return consent.Consent{On: d, Key: key, Token: Confirmation(id)}
	}
	return consent.Consent{On: d, Key: key, Token: "osd." + strconv.Itoa(id)}
}

// WipeConsent returns the permission to wipe the disk with the serial number.
func WipeConsent(d *appsv1.Deployment, serial string) consent.Consent {
	return consent.Consent{On: d, Key: AnnotationAcceptWipe, Token: serial}
}

// Waits returns the value of AnnotationWaits, or nil if it is absent or invalid.
func Waits(d *appsv1.Deployment) (waits common.Waits) {
	if err := json.Unmarshal([]byte(d.Annotations[AnnotationWaits]), &waits); err != nil {
		return nil
	}
	return waits
}

// SetWaits sets AnnotationWaits and AnnotationStatus.
func SetWaits(d *appsv1.Deployment, waits common.Waits) {
	encoded, _ := json.Marshal(waits) // the type has no value that fails
	metav1.SetMetaDataAnnotation(&d.ObjectMeta, AnnotationWaits, string(encoded))
	metav1.SetMetaDataAnnotation(&d.ObjectMeta, AnnotationStatus, wait.Reason(waits)+": "+wait.Message(waits))
}

// HasRequest reports whether the Deployment has a replacement request, valid or not, or one in progress.
func HasRequest(d *appsv1.Deployment) bool {
	return metav1.HasAnnotation(d.ObjectMeta, AnnotationReplace) ||
		metav1.HasAnnotation(d.ObjectMeta, AnnotationInProgress)
}

// rejectedPrefix starts the value of AnnotationReplace once the request is rejected.
const rejectedPrefix = "rejected: "

// Reject replaces the request with the reason for its rejection. Neither this controller nor any version of Rook acts
// on that value, so only a new request can start a replacement.
func Reject(d *appsv1.Deployment, reason string) {
	metav1.SetMetaDataAnnotation(&d.ObjectMeta, AnnotationReplace, rejectedPrefix+reason)
	removePermissions(d)
}

// permissionKeys are the annotations with the user's consents.
var permissionKeys = [...]string{
	AnnotationForceSmallerDisk, AnnotationAcceptDegraded, AnnotationAcceptNoSpare, AnnotationAcceptWipe,
}

// Permissions has the values of the user's consents, whether or not they are valid. Unlike a map, it is comparable.
type Permissions [len(permissionKeys)]struct {
	value string
	isSet bool
}

func permissionsOf(d *appsv1.Deployment) (values Permissions) {
	for i, key := range permissionKeys {
		values[i].value, values[i].isSet = d.Annotations[key]
	}
	return values
}

// Annotations returns the values that are set, by annotation.
func (p Permissions) Annotations() map[string]string {
	annotations := map[string]string{}
	for i, key := range permissionKeys {
		if p[i].isSet {
			annotations[key] = p[i].value
		}
	}
	return annotations
}

// removePermissions removes the user's consents, so that they do not apply to a later request.
func removePermissions(d *appsv1.Deployment) {
	for _, key := range permissionKeys {
		delete(d.Annotations, key)
	}
}

// Rejection returns the reason that Reject stored, and whether there is one.
func Rejection(d *appsv1.Deployment) (string, bool) {
	return strings.CutPrefix(d.Annotations[AnnotationReplace], rejectedPrefix)
}

// An OSD summarizes an OSD's Deployment. The zero value is a Deployment that does not exist.
type OSD struct {
	Exists bool
	// Requested is true if AnnotationReplace has the right value.
	Requested bool
	// InProgress, ReadyForSwap and AllowSmaller reflect the annotations, and Paused reflects LabelDoNotReconcile.
	InProgress, ReadyForSwap, AllowSmaller, Paused bool
	// AllowDegraded and AllowNoSpare are true if their annotation names this OSD.
	AllowDegraded, AllowNoSpare bool
	// WipeSerial is the value of AnnotationAcceptWipe.
	WipeSerial string
	// Permissions lets a wait report a consent with a wrong value.
	Permissions Permissions

	Replicas int32
	UUID     string
	// Mode is the ceph-volume mode: raw or lvm.
	Mode             string
	Encrypted, OnPVC bool
	// Rewritable is true if SetDisk knows where the Pod template refers to the disk.
	Rewritable bool
	// CephVersion is the version of Ceph in the Deployment's image, such as "19.2.3-0", or "".
	CephVersion string
}

// Describe summarizes the Deployment, which may be nil.
func Describe(d *appsv1.Deployment) OSD {
	if d == nil {
		return OSD{}
	}

	daemon := Daemon(d)
	uuid := envOf(daemon, envUUID)
	hasDataDir := slices.ContainsFunc(d.Spec.Template.Spec.Volumes, func(v corev1.Volume) bool {
		return v.HostPath != nil && strings.HasSuffix(v.HostPath.Path, "_"+uuid)
	})

	return OSD{
		Exists:       true,
		Requested:    Consent(d, AnnotationReplace).Given(),
		InProgress:   metav1.HasAnnotation(d.ObjectMeta, AnnotationInProgress),
		ReadyForSwap: metav1.HasAnnotation(d.ObjectMeta, AnnotationReadyForSwap),
		AllowSmaller: Consent(d, AnnotationForceSmallerDisk).Given(),
		Paused:       metav1.HasLabel(d.ObjectMeta, LabelDoNotReconcile),
		Replicas:     ptr.Deref(d.Spec.Replicas, 1),
		UUID:         uuid,
		Mode:         envOf(daemon, envMode),
		Encrypted:    d.Labels["encrypted"] == "true",
		CephVersion:  d.Labels[LabelCephVersion],
		OnPVC:        metav1.HasLabel(d.ObjectMeta, LabelPVC),
		Rewritable:   uuid != "" && hasDataDir && envOf(daemon, envBlockPath) != "",

		AllowDegraded: Consent(d, AnnotationAcceptDegraded).Given(),
		AllowNoSpare:  Consent(d, AnnotationAcceptNoSpare).Given(),
		WipeSerial:    consent.Value(d, AnnotationAcceptWipe),
		Permissions:   permissionsOf(d),
	}
}

// Daemon returns the container that runs the OSD, or an empty container.
func Daemon(d *appsv1.Deployment) corev1.Container {
	return podspec.Container(d.Spec.Template.Spec.Containers, "osd")
}

func envOf(container corev1.Container, name string) string {
	return lists.FirstOrZero(container.Env, func(variable corev1.EnvVar) bool { return variable.Name == name }).Value
}

// Mark records that a replacement is in progress and makes Rook skip the Deployment.
func Mark(d *appsv1.Deployment) {
	metav1.SetMetaDataAnnotation(&d.ObjectMeta, AnnotationInProgress, "true")
	metav1.SetMetaDataLabel(&d.ObjectMeta, LabelDoNotReconcile, "true")
}

// Unmark removes the request and all markers, and sets the number of replicas.
func Unmark(d *appsv1.Deployment, replicas int32) {
	for _, key := range []string{
		AnnotationReplace, AnnotationInProgress, AnnotationReadyForSwap, AnnotationStatus, AnnotationWaits,
	} {
		delete(d.Annotations, key)
	}
	removePermissions(d)
	delete(d.Labels, LabelDoNotReconcile)
	d.Spec.Replicas = &replicas
}

// Tidy removes what a finished replacement can leave on a Deployment that is not marked. The permission to degrade must
// not apply to a later request, but it may belong to one that is already there.
func Tidy(d *appsv1.Deployment) {
	if Describe(d).InProgress {
		return
	}
	delete(d.Annotations, AnnotationStatus)
	delete(d.Annotations, AnnotationWaits)
	if !Describe(d).Requested {
		removePermissions(d)
	}
}

// SetDisk points a Rewritable Deployment at a newly prepared disk. Rook reads these values back from the Deployment
// whenever it regenerates it, so the change lasts.
func SetDisk(d *appsv1.Deployment, uuid, blockPath string) {
	rewrite := strings.NewReplacer(Describe(d).UUID, uuid).Replace
	pod := d.Spec.Template.Spec
	for _, container := range slices.Concat(pod.InitContainers, pod.Containers) {
		for _, words := range [][]string{container.Command, container.Args} {
			for i := range words {
				words[i] = rewrite(words[i])
			}
		}
		for i, variable := range container.Env {
			container.Env[i].Value = rewrite(variable.Value)
			if variable.Name == envBlockPath {
				container.Env[i].Value = blockPath
			}
		}
	}

	for _, volume := range pod.Volumes {
		if volume.HostPath != nil {
			volume.HostPath.Path = rewrite(volume.HostPath.Path)
		}
	}
}

// Support classifies a Rook version.
type Support int

// The values of Support, in order of Rook version.
const (
	// Unknown is a build without a version, which may or may not handle AnnotationReplace itself.
	Unknown Support = iota
	// Unsupported is a version before 1.18.
	Unsupported
	// Supported is 1.18 to 1.20.
	Supported
	// Native is 1.21 or later, or a master build, where Rook handles AnnotationReplace itself.
	Native
)

// masterBuild matches the image tag of Rook's master branch, and the version that the branch reported while 1.21 was
// in development: its last tag and a commit count.
var masterBuild = regexp.MustCompile(`^(master$|v?1\.20\.0-alpha\.\d+[.-]\d+)`)

// The first versions of Rook that are Supported and Native.
var (
	firstSupported = version.MajorMinor(1, 18)
	firstNative    = version.MajorMinor(1, 21)
)

// SupportOf classifies the newest of the versions. They differ while Rook is being upgraded.
func SupportOf(versions []string) Support {
	support := Unknown
	for _, text := range versions {
		if masterBuild.MatchString(text) {
			return Native
		}

		parsed, err := version.ParseGeneric(text)
		if err != nil || parsed.Major() == 0 {
			continue // a build without a version
		}

		switch {
		case parsed.AtLeast(firstNative):
			return Native
		case parsed.AtLeast(firstSupported):
			support = Supported
		default:
			support = max(support, Unsupported)
		}
	}
	return support
}

// Versions returns the image tags of the Rook operator and the version labels of the Ceph daemons. The operator may be
// empty, because it can run in another namespace.
func Versions(operator *appsv1.Deployment, daemons []appsv1.Deployment) (versions []string) {
	for _, container := range operator.Spec.Template.Spec.Containers {
		if container.Name == operator.Name {
			versions = append(versions, imageref.Parse(container.Image).Tag)
		}
	}

	for _, d := range daemons {
		versions = append(versions, d.Labels[LabelVersion])
	}
	return versions
}
