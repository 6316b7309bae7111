package managed

import (
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
)

// A Path names a stream of an account as STREAM, or a consumer as STREAM/CONSUMER. NATS allows neither a slash nor a
// space in these names.
type Path string

// PathOf returns the path of a server object. parent is the stream of a consumer, and "" for a stream.
func PathOf(parent, name string) Path {
	if parent == "" {
		return Path(name)
	}
	return Path(parent + "/" + name)
}

// Split returns the arguments of PathOf.
func (p Path) Split() (parent, name string) {
	parent, name, isConsumer := strings.Cut(string(p), "/")
	if !isConsumer {
		return "", string(p)
	}
	return parent, name
}

// Released returns the objects that no resource may manage through the NatsConnection.
func Released(connection metav1.Object) (paths []Path) {
	for entry := range strings.FieldsSeq(connection.GetAnnotations()[v1beta1.AnnotationReleased]) {
		paths = append(paths, Path(entry))
	}
	return paths
}

// IsReleased reports whether Released has the path.
func IsReleased(connection metav1.Object, path Path) bool {
	return slices.Contains(Released(connection), path)
}

// WasReleased reports whether the last reconcile found that the resource's object was handed back.
func (r Resource) WasReleased() bool { return r.Ready().Reason == v1beta1.ReasonReleased }
