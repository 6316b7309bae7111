package render

import (
	"cmp"
	"strings"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/imageref"
)

// garageMajor is the only major version of Garage with the Admin API that the operator uses.
const garageMajor = 2

// ImageOf returns the first that is set of the node's image or repository, the cluster's image or repository, and the
// default image. A repository is combined with the default image's tag and digest.
func (p *Plan) ImageOf(node *v1beta1.GarageNode) string {
	image, repository := DeclaredImage(p.cluster, node)
	if image != "" {
		return image
	}
	return WithTagOf(cmp.Or(repository, p.defaultImage), p.defaultImage)
}

// DeclaredImage returns the image and repository of the node or, if it sets neither, those of the cluster.
func DeclaredImage(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode) (image, repository string) {
	if node.Spec.Image != "" || node.Spec.ImageRepository != "" {
		return node.Spec.Image, node.Spec.ImageRepository
	}
	return cluster.Spec.Image, cluster.Spec.ImageRepository
}

// WithTagOf returns the repository of image with the tag and digest of other.
func WithTagOf(image, other string) string {
	ref := imageref.Parse(other)
	ref.Repository = imageref.Parse(image).Repository
	return ref.String()
}

// SameTag reports whether a Pod's image has the requested tag and digest. Admission may have changed its registry, and
// added a digest.
func SameTag(admitted, requested string) bool {
	has := imageref.Parse(admitted)
	wants := imageref.Parse(requested)
	return has.Tag == wants.Tag && (wants.Digest == "" || has.Digest == wants.Digest)
}

// NewerImage returns b if a is empty or the tags show that b is a later version, and a otherwise.
func NewerImage(a, b string) string {
	if a == "" {
		return b
	}
	first, known := versionOf(a)
	second, _ := versionOf(b)
	if known && second.Compare(first) > 0 {
		return b
	}
	return a
}

// NamesVersion reports whether the image's tag starts with a version.
func NamesVersion(image string) bool {
	_, known := versionOf(image)
	return known
}

// versionOf parses an image tag. known is false if the tag does not start with a version.
func versionOf(image string) (version adminapi.Version, known bool) {
	tag := strings.TrimPrefix(imageref.Parse(image).Tag, "v")
	version, known = adminapi.ParseVersion(tag).Get()
	if !known || !strings.HasPrefix(tag, version.String()) {
		return adminapi.Version{}, false
	}
	return version, true
}

// IsOlder reports whether the image's tag names an earlier minor version than ran.
func IsOlder(image string, ran adminapi.Version) bool {
	tag, known := versionOf(image)
	if !known {
		return false
	}
	if tag.Major != ran.Major {
		return tag.Major < ran.Major
	}
	return tag.Minor < ran.Minor
}

// NewestVersion returns the newest Garage version recorded in the given statuses.
func NewestVersion(statuses ...v1beta1.GarageNodeStatus) fact.Fact[adminapi.Version] {
	newest := fact.Unknown[adminapi.Version]("no version is on record")
	for _, status := range statuses {
		for _, text := range []string{status.NewestVersion, status.Version} {
			version, known := adminapi.ParseVersion(text).Get()
			if before, found := newest.Get(); known && (!found || version.Compare(before) > 0) {
				newest = fact.Known(version)
			}
		}
	}
	return newest
}

// checkVersion rejects an image of another major version, or one that would silently ignore a requested setting. It
// also rejects a minor version downgrade, because Garage may be unable to read data written by a newer version.
func (p *Plan) checkVersion(node *v1beta1.GarageNode, image string) error {
	tag, known := versionOf(image)
	if !known {
		return nil
	}
	if tag.Major < garageMajor {
		return refuseNode(node.Name, "spec.image",
			"%s is older than Garage 2.0 and has an unsupported Admin API; use a newer image", image)
	}
	if tag.Major > garageMajor {
		return refuseNode(node.Name, "spec.image",
			"%s is Garage %d, whose Admin API is unsupported and whose nodes cannot join those of Garage 2; use an image "+
				"of Garage 2", image, tag.Major)
	}
	if ran, known := NewestVersion(node.Status).Get(); known && IsOlder(image, ran) {
		return refuseNode(node.Name, "spec.image",
			"the node has run Garage %d.%d, and %s is older: Garage cannot be downgraded to an earlier minor "+
				"version; use %d.%d or newer", ran.Major, ran.Minor, image, ran.Major, ran.Minor)
	}

	blocks := p.cluster.Spec.Blocks
	requirements := []struct {
		path  string
		set   bool
		minor int // the first Garage 2.x that has the setting
	}{
		{path: "spec.database.engine", set: p.settings.engine == v1beta2.DatabaseFjall, minor: 1},
		{path: "spec.blocks.maxConcurrentReads", set: blocks.MaxConcurrentReads != 0, minor: 1},
		{path: "spec.blocks.maxConcurrentWritesPerRequest", set: blocks.MaxConcurrentWritesPerRequest != 0, minor: 2},
	}

	for _, need := range requirements {
		if need.set && tag.Minor < need.minor {
			return refuse(need.path, "requires Garage 2.%d, but the image of %s is %s; remove the field or use a newer image",
				need.minor, node.Name, image)
		}
	}
	return nil
}
