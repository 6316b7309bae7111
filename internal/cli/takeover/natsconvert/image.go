package natsconvert

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/holdfast-dev/holdfast/internal/kit/imageref"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

// upgradePath has a release of each minor version, up to the oldest that a NatsCluster runs. There is no 2.13.
var upgradePath = []string{"2.10.27", "2.11.17", "2.12.15", "2.14.10", "2.15.4"}

var (
	// officialImage matches the names of the image that is known to run as root.
	officialImage = regexp.MustCompile(`^((docker\.io/)?|(.+/)?library/)nats[:@]`)
	exactTag      = regexp.MustCompile(`^(\d+\.\d+\.\d+)(-[a-z][-a-z0-9.]*)?$`)
)

// convertImage keeps the image that runs, so that the takeover is no upgrade and pulls nothing new.
func (c *conversion) convertImage() {
	image := imageref.Parse(c.server.Image)
	tag := image.Tag
	if image.Repository != "nats" {
		c.spec.Image.Repository = image.Repository
	}

	tagged, variant, _ := strings.Cut(tag, "-")
	if !exactTag.MatchString(tag) {
		tagged = ""
	}

	running, err := version.ParseSemantic(cmp.Or(c.Version, tagged))
	if err != nil {
		c.plan.Block("The version of nats-server is unknown. Set container.image.tag to an exact one with helm upgrade")
		return
	}
	if commands := c.upgrades(running, variant); len(commands) > 0 {
		c.plan.Block("The servers run nats-server %s, and a NatsCluster needs 2.15. Upgrade them first, and after each "+
			"command wait until all Pods are ready. With Flux, Argo CD or container.image.fullImageName, make the same "+
			"changes in your values instead:\n%s", running, strings.Join(commands, "\n"))
		return
	}

	c.spec.Version = running.String()
	c.spec.Image.Digest = image.Digest
	isPrerelease := strings.HasPrefix(tag, "2.15.0-") // the API reads it as one, and refuses it
	if tagged == running.String() && !isPrerelease {
		c.spec.Version = tag
	} else if c.Pod != nil && c.spec.Image.Digest == "" {
		c.spec.Image.Digest = imageref.Parse(deref(pods.Container(c.Pod, containerNATS)).ImageID).Digest
	}

	if c.spec.Image.Digest != "" {
		c.plan.Note("spec.image.digest pins the running image. Remove or change it when you change spec.version")
	}
}

// upgrades returns the commands that bring the release to a supported version, one minor version at a time.
func (c *conversion) upgrades(running *version.Version, variant string) (commands []string) {
	set := c.StatefulSet
	release := cmp.Or(set.Annotations["meta.helm.sh/release-name"], set.Labels[labelInstance])
	chart := strings.TrimPrefix(set.Labels[labelChart], "nats-")
	for _, next := range upgradePath {
		target := version.MustParseSemantic(next)
		if running.LessThan(version.MajorMinor(target.Major(), target.Minor())) {
			tag := strings.TrimSuffix(next+"-"+variant, "-")
			if strings.Contains(c.server.Image, "@") { // the chart prefers the digest
				tag += ",container.image.digest="
			}
			commands = append(commands, fmt.Sprintf("helm upgrade %s nats/nats -n %s --version %s --reuse-values "+
				"--set container.image.tag=%s", release, set.Namespace, chart, tag))
		}
	}
	return commands
}
