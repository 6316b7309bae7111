package config

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A release is a minor version of nats-server and its lowest JetStream API level.
type release struct {
	name  string
	level int
}

var (
	v211 = release{name: "2.11", level: 1}
	v212 = release{name: "2.12", level: 2}
	v214 = release{name: "2.14", level: 4}
)

// noLevel is the JetStream API level of a server before 2.11, which reports none.
const noLevel = 0

// A feature is a field, or a part or value of one, that nats-server 2.10 does not have. Up to 2.11, the server drops
// an unknown field without an error. Later versions reject it under its name in the JetStream API.
type feature struct {
	since release
	field string
	// detail follows the field's name in a message. If it is set, uses reports whether a value needs the feature.
	detail string
	uses   func(value any) bool
}

var features = []feature{
	{since: v211, field: "allow_msg_ttl"},
	{since: v211, field: "subject_delete_marker_ttl"},
	{since: v211, field: "pause_until"},
	{since: v211, field: "priority_groups"},
	{since: v211, field: "priority_timeout"},
	{since: v211, field: "priority_policy", detail: " Overflow", uses: equals("overflow")},
	{since: v211, field: "priority_policy", detail: " PinnedClient", uses: equals("pinned_client")},
	{since: v212, field: "priority_policy", detail: " Prioritized", uses: equals("prioritized")},
	{since: v212, field: "allow_msg_counter"},
	{since: v212, field: "allow_atomic"},
	{since: v212, field: "allow_msg_schedules"},
	{since: v212, field: "persist_mode"},
	{since: v214, field: "allow_batched"},
	{since: v214, field: "ack_policy", detail: " FlowControl", uses: equals("flow_control")},
	{since: v214, field: "mirror", detail: ".consumer", uses: namesConsumer},
	{since: v214, field: "sources", detail: "[].consumer", uses: namesConsumer},
}

func equals(text string) func(any) bool { return func(value any) bool { return value == text } }

func namesConsumer(value any) bool {
	if sources, isList := value.([]any); isList {
		return slices.ContainsFunc(sources, namesConsumer)
	}
	source, _ := value.(map[string]any)
	return source["consumer"] != nil
}

func (f feature) isIn(c Config) bool {
	return !Same(c, nil, f.field) && (f.uses == nil || f.uses(c[f.field]))
}

// A Server is the JetStream API behind a connection.
type Server struct {
	// Level requests the JetStream API level.
	Level func(context.Context) (int, error)
	// Version is that of the connected server. Behind a leaf node or a gateway, another server stores the data.
	Version string
}

// Check returns a resource.Problem if the server cannot store desired. current is nil for a new object. It sends a
// request only if desired has a feature that current lacks, or if the connected server is older than 2.10.
func (s Server) Check(ctx context.Context, spec Spec, current, desired Config) error {
	needed := addedFeatures(current, desired)
	connected, err := version.ParseGeneric(s.Version)
	lacksMetadata := err == nil && connected.LessThan(version.MajorMinor(2, 10))
	if len(needed) == 0 && !lacksMetadata {
		return nil
	}

	level, err := s.Level(ctx)
	switch {
	case errors.Is(err, nats.ErrPermissionViolation) && !lacksMetadata:
		return nil // the Synced condition then names a field that the server drops or rejects
	case err != nil:
		return err
	case level == noLevel && lacksMetadata:
		return resource.Stalled(v1beta1.ReasonUnsupportedByServer,
			"nats-server %s has no metadata in which to record the owner. Nothing was changed.", connected).
			With(wait.Do("Upgrade the servers to 2.10 or later"))
	}
	return checkLevel(spec, needed, level)
}

// addedFeatures returns the features that desired has and current lacks.
func addedFeatures(current, desired Config) []feature {
	needed := slices.DeleteFunc(slices.Clone(features), func(f feature) bool {
		return !f.isIn(desired) || f.isIn(current)
	})
	if current["mirror"] != nil && desired["mirror"] == nil {
		needed = append(needed, feature{since: v212, field: "mirror", detail: " removal"})
	}
	return needed
}

func checkLevel(spec Spec, needed []feature, level int) error {
	var missing []string
	for _, f := range needed {
		if level < f.since.level {
			missing = append(missing, fmt.Sprintf("%s%s (needs %s)", spec.FieldNames([]string{f.field}), f.detail, f.since.name))
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return resource.Stalled(v1beta1.ReasonUnsupportedByServer,
		"This nats-server version does not support %s. The spec is not applied.", strings.Join(missing, ", ")).
		With(wait.EditSpec("Remove these fields, or upgrade the servers"))
}
