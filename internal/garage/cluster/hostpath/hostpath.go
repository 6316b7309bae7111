// Package hostpath describes which host directories a node-local pool mounts, and how that may change.
//
// Garage finds blocks by their directory in the container. Removing a directory, or mounting another disk there, would
// lose blocks on every member of the pool.
package hostpath

import (
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// Directories in the Garage container.
const (
	MetadataDir = "/data/metadata"
	DataDir     = "/data/data"
	MarkerDir   = "/var/run/garage-volume-markers"
)

const recordVersion = 1

// A Disk is one host directory and its mount path.
type Disk struct {
	Path     string `json:"path"`
	HostPath string `json:"hostPath"`
	// Create is true for DirectoryOrCreate, which has no marker file.
	Create   bool `json:"create,omitempty"`
	ReadOnly bool `json:"readOnly,omitempty"`
}

// Disks are the metadata directory, followed by the data directories.
type Disks []Disk

// OfPool returns the disks in a pool's spec.
func OfPool(pool v1beta2.NodeLocalPoolSpec) Disks {
	disk := func(mount string, volume v1beta2.HostPathVolume, readOnly bool) Disk {
		return Disk{
			Path:     mount,
			HostPath: volume.HostPath,
			Create:   volume.HostPathType == v1beta2.HostPathDirectoryOrCreate,
			ReadOnly: readOnly,
		}
	}

	disks := Disks{disk(MetadataDir, pool.Metadata, false /* readOnly */)}
	if len(pool.DataPaths) == 0 {
		return append(disks, disk(DataDir, pool.Data, false /* readOnly */))
	}

	for _, entry := range pool.DataPaths {
		disks = append(disks, disk(entry.Path, entry.HostPathVolume, ptr.Deref(entry.ReadOnly, false)))
	}
	return disks
}

var garageVolume = regexp.MustCompile(`^(metadata|data|data-\d+)$`)

// OfPod returns the disks that a Pod mounts. It ignores unrelated host volumes, such as those injected by a webhook.
func OfPod(pod *corev1.PodSpec) Disks {
	mounts := map[string]string{}
	for i := range pod.Containers {
		for _, mount := range pod.Containers[i].VolumeMounts {
			mounts[mount.Name] = mount.MountPath
		}
	}

	var disks Disks
	for _, volume := range pod.Volumes {
		if host := volume.HostPath; host != nil && garageVolume.MatchString(volume.Name) {
			create := ptr.Deref(host.Type, "") != corev1.HostPathDirectory
			disks = append(disks, Disk{Path: mounts[volume.Name], HostPath: host.Path, Create: create})
		}
	}
	return disks
}

// Paths returns the directories in the container.
func (d Disks) Paths() []string {
	paths := make([]string, len(d))
	for i := range d {
		paths[i] = d[i].Path
	}
	return paths
}

// HostPaths returns the host directories.
func (d Disks) HostPaths() []string {
	paths := make([]string, len(d))
	for i := range d {
		paths[i] = d[i].HostPath
	}
	return paths
}

// SameMounts reports whether both mount the same directories in the same way. ReadOnly does not affect the mount.
func (d Disks) SameMounts(other Disks) bool {
	return slices.EqualFunc(d, other, func(a, b Disk) bool {
		return a.Path == b.Path && a.HostPath == b.HostPath && a.Create == b.Create
	})
}

// Overlap reports whether two directories are equal, or one contains the other.
func Overlap(a, b string) bool {
	return strings.HasPrefix(a+"/", b+"/") || strings.HasPrefix(b+"/", a+"/")
}

// Validate returns an error for a path that is not normalized or overlaps another one.
func (d Disks) Validate() error {
	for i, disk := range d {
		for _, dir := range []string{disk.HostPath, disk.Path} {
			if !path.IsAbs(dir) || path.Clean(dir) != dir || dir == "/" {
				return fmt.Errorf("%q is not a normalized absolute path below /", dir)
			}
		}
		for _, other := range d[:i] {
			if Overlap(disk.HostPath, other.HostPath) {
				return fmt.Errorf("hostPath %s overlaps %s", disk.HostPath, other.HostPath)
			}
			if Overlap(disk.Path, other.Path) {
				return fmt.Errorf("path %s overlaps %s", disk.Path, other.Path)
			}
		}
	}
	return nil
}

// CheckChange returns an error if next removes or remaps one of the disks, or drops its marker check.
func (d Disks) CheckChange(next Disks) error {
	for _, old := range d {
		i := slices.IndexFunc(next, func(disk Disk) bool { return disk.Path == old.Path })
		switch {
		case i < 0:
			return fmt.Errorf("%s (hostPath %s) cannot be removed", old.Path, old.HostPath)
		case next[i].HostPath != old.HostPath:
			return fmt.Errorf("%s cannot move from hostPath %s to %s", old.Path, old.HostPath, next[i].HostPath)
		case next[i].Create && !old.Create:
			return fmt.Errorf("hostPath %s cannot change to DirectoryOrCreate", old.HostPath)
		}
	}
	return nil
}

type record struct {
	Version int   `json:"version"`
	Disks   Disks `json:"disks"`
}

// Encode returns the value of the disk-layout annotation.
func (d Disks) Encode() string {
	text, _ := json.Marshal(record{Version: recordVersion, Disks: d}) // cannot fail for strings and booleans
	return string(text)
}

// ParseDisks decodes a disk-layout annotation.
func ParseDisks(text string) (Disks, error) {
	var r record
	if err := json.Unmarshal([]byte(text), &r); err != nil || r.Version != recordVersion {
		return nil, fmt.Errorf("annotation %s is not a version %d record", v1beta2.AnnotationDiskLayout, recordVersion)
	}
	return r.Disks, nil
}

// A Claim reserves directories of one Kubernetes Node for one pool. It is stored in an annotation of that Node, so
// that the Node's resourceVersion decides between competing GarageClusters.
type Claim struct {
	Version   int      `json:"version"`
	Namespace string   `json:"clusterNamespace"`
	Cluster   string   `json:"clusterName"`
	Pool      string   `json:"pool"`
	HostPaths []string `json:"hostPaths"`
	// Retiring is true once the member has been stopped. The claim remains until its Pod is gone.
	Retiring bool `json:"retiring,omitempty"`
	// Lost is true if the member was stopped without a drain, so that its disks contain outdated data.
	Lost bool `json:"lost,omitempty"`
}

// Covers reports whether the claim includes all the disks. A nil claim covers nothing.
func (c *Claim) Covers(disks Disks) bool {
	return c != nil && lists.All(disks, func(d Disk) bool { return slices.Contains(c.HostPaths, d.HostPath) })
}

// Encode returns the value of the claim annotation.
func (c *Claim) Encode() string {
	versioned := *c
	versioned.Version = recordVersion
	text, _ := json.Marshal(versioned) // cannot fail for strings and booleans
	return string(text)
}

// ParseClaim decodes a claim annotation. It returns nil if the text is not a valid claim.
func ParseClaim(text string) *Claim {
	var claim Claim
	if err := json.Unmarshal([]byte(text), &claim); err != nil || claim.Version != recordVersion {
		return nil
	}
	return &claim
}
