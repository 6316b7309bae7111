package config

import (
	"maps"
	"strings"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

const (
	// restorePrefix starts the metadata keys in which the backup agent records a restore.
	restorePrefix = "backup.holdfast.dev/"
	// RestoringKey is in the metadata of a stream while the backup agent restores it.
	RestoringKey = restorePrefix + "restoring"
	// awaitsReplicasKey stores Marker.AwaitsReplicas.
	awaitsReplicasKey = markerPrefix + "awaits-replicas"
)

// A Marker is what the controller records in the metadata of a server object. It is stored with the data, so it
// outlives the resource.
type Marker struct {
	v1beta1.Ownership

	// Identity is the owner.Identity of the resource. It is empty if a client has removed it.
	Identity string
	// Cluster is the resource's Kubernetes cluster.
	Cluster owner.Cluster
	// Fields names the fields that the resource has set, so that it can reset one that is removed from its spec.
	Fields []string
	// Reclaimed is true if an earlier resource with the same identity owned the object.
	Reclaimed bool
	// AwaitsReplicas is true if the spec leaves the number of replicas to the controller, and it is below the default.
	AwaitsReplicas bool
}

// Owner returns the marker. Its UID is empty if there is none.
func (c Config) Owner() Marker {
	metadata := Config(c.metadataWithout())
	marker := Marker{
		Ownership: v1beta1.Ownership{UID: metadata.Text(v1beta1.MetadataOwner), Origin: v1beta1.OriginAdopted},
		Identity:  metadata.Text(v1beta1.MetadataIdentity),
		Cluster:   owner.ParseCluster(metadata.Text(v1beta1.MetadataCluster)),
		Fields:    strings.Fields(metadata.Text(v1beta1.MetadataFields)),
		Reclaimed: metadata.Text(v1beta1.MetadataReclaimed) != "",

		AwaitsReplicas: metadata.Text(awaitsReplicasKey) != "",
	}
	if metadata.Text(v1beta1.MetadataOrigin) == string(v1beta1.OriginCreated) {
		marker.Origin = v1beta1.OriginCreated
	}
	return marker
}

// IsBeingRestored reports whether a HoldfastRestore has begun to write the stream, and has not finished.
func (c Config) IsBeingRestored() bool { return c.metadataWithout()[RestoringKey] != nil }

// IsMarked reports whether c has any part of a marker.
func (c Config) IsMarked() bool { return !Same(c, c.Unmarked(), "metadata") }

// Unmarked returns a copy of c without the marker.
func (c Config) Unmarked() Config {
	return c.With(Config{"metadata": c.metadataWithout(serverPrefix, markerPrefix)})
}

// OwnedBy returns a copy of c with the given marker. It drops every other key with the marker's prefix, so a spec
// cannot set one.
func (c Config) OwnedBy(marker Marker) Config {
	keys := object{
		v1beta1.MetadataOwner:    marker.UID,
		v1beta1.MetadataOrigin:   string(marker.Origin),
		v1beta1.MetadataIdentity: marker.Identity,
		v1beta1.MetadataFields:   strings.Join(marker.Fields, " "),
		v1beta1.MetadataCluster:  string(marker.Cluster),
	}

	if marker.Reclaimed {
		keys[v1beta1.MetadataReclaimed] = "true"
	}
	if marker.AwaitsReplicas {
		keys[awaitsReplicasKey] = "true"
	}

	maps.DeleteFunc(keys, func(_ string, value any) bool { return value == "" })
	metadata := c.metadataWithout(serverPrefix, markerPrefix)
	maps.Copy(metadata, keys)
	return c.With(Config{"metadata": metadata})
}
