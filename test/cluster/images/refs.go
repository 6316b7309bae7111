package images

import (
	"context"
	"slices"

	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

const (
	// Ledger is the image of the load generator.
	Ledger = "holdfast.dev/ledger:dev"
	// Testbox is the image of a small program that reads files and opens connections.
	Testbox = "holdfast.dev/testbox:dev"
	// Exporter is the default metrics sidecar of a NatsCluster. The local image contains a stand-in.
	Exporter = "docker.io/natsio/prometheus-nats-exporter:0.20.2"
)

// NATSServer returns the image reference of a nats-server version.
func NATSServer(version string) string { return "docker.io/library/nats:" + version }

// GarageServer returns the image reference of a Garage version.
func GarageServer(version string) string { return "docker.io/dxflrs/garage:v" + version }

// ShortDelayGarage returns the image reference of the toolbox.GarageShortDelay build.
func ShortDelayGarage() string {
	return GarageServer(toolbox.Newest(toolbox.GarageServers) + "-short-block-delay")
}

// QuickGarage returns the prebuilt Garage image if the box can install it, and otherwise the newest source build.
func QuickGarage(box *toolbox.Box) string {
	if box.Prebuilt() {
		return GarageServer(toolbox.PrebuiltGarage)
	}
	return GarageServer(toolbox.Newest(toolbox.GarageServers))
}

// Check ensures the host prerequisites for building the images, without building them.
func Check(ctx context.Context, box *toolbox.Box, refs ...string) error {
	var tools []string
	for _, s := range sources() {
		if s.tool != "" && slices.Contains(refs, s.ref) {
			tools = append(tools, s.tool)
		}
	}
	return box.Check(ctx, tools...)
}
