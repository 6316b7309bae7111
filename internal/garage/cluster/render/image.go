package render

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// ImageOf returns the first that is set of the node's image or repository, the cluster's image or repository, and the
// default image. A repository is combined with the default image's tag and digest.
func (p *Plan) ImageOf(node *v1beta1.GarageNode) string {
	for _, from := range []struct{ image, repository string }{
		{node.Spec.Image, node.Spec.ImageRepository}, {p.cluster.Spec.Image, p.cluster.Spec.ImageRepository},
	} {
		if from.image != "" {
			return from.image
		}
		if from.repository != "" {
			return from.repository + tagOf(p.defaultImage)
		}
	}
	return p.defaultImage
}

// tagOf returns an image's tag and digest, including the leading ":" or "@". It ignores a registry port.
func tagOf(image string) string {
	name := image[strings.LastIndex(image, "/")+1:]
	if at := strings.IndexAny(name, ":@"); at >= 0 {
		return name[at:]
	}
	return ""
}

var versionTag = regexp.MustCompile(`^:v?([0-9]+)\.([0-9]+)\.([0-9]+)`)

// versionOf parses the major and minor version from an image tag. known is false if the tag is not a version.
func versionOf(image string) (major, minor int, known bool) {
	found := versionTag.FindStringSubmatch(tagOf(image))
	if found == nil {
		return 0, 0, false
	}
	major, err := strconv.Atoi(found[1])
	minor, errMinor := strconv.Atoi(found[2])
	return major, minor, err == nil && errMinor == nil
}

// IsOlder reports whether the image's tag names an earlier minor version than ran.
func IsOlder(image string, ran adminapi.Version) bool {
	major, minor, known := versionOf(image)
	return known && (major < ran.Major || major == ran.Major && minor < ran.Minor)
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

// checkVersion rejects an image that would silently ignore a requested setting. It also rejects a minor version
// downgrade, because Garage may be unable to read data written by a newer version.
func (p *Plan) checkVersion(node *v1beta1.GarageNode, image string) error {
	major, minor, known := versionOf(image)
	if !known {
		return nil
	}
	if major < 2 {
		return refuseNode(node.Name, "spec.image",
			"%s is older than Garage 2.0 and has an unsupported Admin API; use a newer image", image)
	}
	if ran, known := NewestVersion(node.Status).Get(); known && IsOlder(image, ran) {
		return refuseNode(node.Name, "spec.image",
			"the node has run Garage %d.%d, and %s is older: Garage cannot be downgraded to an earlier minor "+
				"version; use %d.%d or newer", ran.Major, ran.Minor, image, ran.Major, ran.Minor)
	}
	blocks := p.cluster.Spec.Blocks
	for _, need := range []struct {
		path  string
		set   bool
		minor int
	}{
		{"spec.database.engine", p.settings.engine == v1beta2.DatabaseFjall, 1},
		{"spec.blocks.maxConcurrentReads", blocks.MaxConcurrentReads != 0, 1},
		{"spec.blocks.maxConcurrentWritesPerRequest", blocks.MaxConcurrentWritesPerRequest != 0, 2},
	} {
		if need.set && major == 2 && minor < need.minor {
			return refuse(need.path, "requires Garage 2.%d, but the image of %s is %s; remove the field or use a newer image",
				need.minor, node.Name, image)
		}
	}
	return nil
}
