// Package v1alpha1 defines the backup.holdfast.dev API group: schedules, backups and restores of JetStream streams and
// Garage buckets.
// +kubebuilder:object:generate=true
// +groupName=backup.holdfast.dev
package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// GroupVersion is the group and version of every kind in this package.
var GroupVersion = schema.GroupVersion{Group: "backup.holdfast.dev", Version: "v1alpha1"}

// Kind names.
const (
	KindSchedule = "HoldfastBackupSchedule"
	KindBackup   = "HoldfastBackup"
	KindRestore  = "HoldfastRestore"
	KindCopy     = "HoldfastCopy"
)

// AddToScheme registers the kinds of this package with scheme.
func AddToScheme(scheme *runtime.Scheme) error {
	scheme.AddKnownTypes(GroupVersion,
		&HoldfastBackupSchedule{}, &HoldfastBackupScheduleList{},
		&HoldfastBackup{}, &HoldfastBackupList{},
		&HoldfastRestore{}, &HoldfastRestoreList{},
		&HoldfastCopy{}, &HoldfastCopyList{},
	)
	metav1.AddToGroupVersion(scheme, GroupVersion)
	return nil
}
