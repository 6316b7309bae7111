// Package nack converts the objects of NACK, the JetStream controller of the NATS project, to manifests that adopt the
// same streams, consumers and buckets. It reads no Secret, and never repeats a credential or a path to one.
package nack

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/export"
)

// GroupVersion is NACK's API.
var GroupVersion = schema.GroupVersion{Group: "jetstream.nats.io", Version: "v1beta2"}

// Kinds lists the kinds that can be converted, in the order of the output.
var Kinds = []string{kindAccount, "Stream", "KeyValue", "ObjectStore", "Consumer"}

const kindAccount = "Account"

// defaultAckWait is NACK's default for a consumer's ackWait.
const defaultAckWait = "1ns"

var kinds = map[string]struct {
	fields fields
	// complete applies the defaults and rules that are not those of a single field.
	complete func(c *converter, spec tree) error
}{
	kindAccount:   {fields: accountFields},
	"Stream":      {fields: streamFields, complete: (*converter).completeStream},
	"KeyValue":    {fields: keyValueFields, complete: (*converter).completeStorage},
	"ObjectStore": {fields: objectStoreFields, complete: (*converter).completeStorage},
	"Consumer":    {fields: consumerFields, complete: (*converter).completeConsumer},
}

// Options has what NACK's objects do not specify.
type Options struct {
	// Connection names the NatsConnection that replaces the connection flags of NACK's controller.
	Connection string
	// URL is the server URL in those flags. If it is empty, the user has to create that NatsConnection.
	URL string
	// CreateMissing selects adoptionPolicy AdoptOrCreate instead of Adopt.
	CreateMissing bool
}

// A Result is the outcome of a conversion.
type Result struct {
	// Manifests has each NatsConnection before its first user, and streams before consumers.
	Manifests []export.Manifest
	// Warnings need the user's attention. Omitted lists the objects and fields that have no counterpart in Manifests.
	Warnings, Omitted []string
}

type converter struct {
	Options
	Result

	// object is being converted.
	object *unstructured.Unstructured
	// accounts and taken are keyed by namespace and name, and connections by namespace and settings.
	accounts    map[string]tree
	taken       map[string]bool
	connections map[string]string
	unprotected int
}

// Convert converts NACK's objects and ignores all others. It returns an error if one is invalid, or if there is none.
func Convert(objects []*unstructured.Unstructured, options Options) (Result, error) {
	objects = slices.DeleteFunc(slices.Clone(objects), func(o *unstructured.Unstructured) bool {
		return o.GroupVersionKind().Group != GroupVersion.Group
	})
	if len(objects) == 0 {
		return Result{}, errors.New("found no objects of API group " + GroupVersion.Group)
	}

	slices.SortStableFunc(objects, compare)
	c := &converter{
		Options:     options,
		accounts:    map[string]tree{},
		taken:       map[string]bool{},
		connections: map[string]string{},
	}

	for i, object := range objects {
		c.object = object
		if i > 0 && compare(objects[i-1], object) == 0 {
			return Result{}, fmt.Errorf("%s appears twice", c.title())
		}
		if err := c.convert(); err != nil {
			return Result{}, fmt.Errorf("%s: %w", c.title(), err)
		}
	}

	if c.unprotected > 0 {
		c.Warnings = append(c.Warnings, fmt.Sprintf("preventDelete is not set on %d of NACK's objects. If you delete or "+
			"prune one while NACK runs, NACK deletes its data. Follow the handover order in the migration guide.",
			c.unprotected))
	}
	return c.Result, nil
}

func compare(a, b *unstructured.Unstructured) int {
	return cmp.Or(cmp.Compare(a.GetNamespace(), b.GetNamespace()),
		slices.Index(Kinds, a.GetKind())-slices.Index(Kinds, b.GetKind()),
		cmp.Compare(a.GetKind(), b.GetKind()), cmp.Compare(a.GetName(), b.GetName()))
}

func (c *converter) title() string {
	return c.object.GetKind() + " " + strings.TrimPrefix(c.key(c.object.GetName()), "/")
}

// key qualifies a name with the namespace of the current object.
func (c *converter) key(name string) string { return c.object.GetNamespace() + "/" + name }

func (c *converter) warn(format string, args ...any) {
	c.Warnings = append(c.Warnings, c.title()+": "+fmt.Sprintf(format, args...))
}

func (c *converter) omit(format string, args ...any) {
	c.Omitted = append(c.Omitted, c.title()+": "+fmt.Sprintf(format, args...))
}

func (c *converter) add(kind schema.GroupVersionKind, name string, spec tree) {
	manifest := export.Manifest{Metadata: tree{"name": name}, Spec: spec}
	set(manifest.Metadata, "namespace", c.object.GetNamespace())
	manifest.SetGroupVersionKind(kind)
	c.Manifests = append(c.Manifests, manifest)
}

func (c *converter) convert() error {
	kind, isKnown := kinds[c.object.GetKind()]
	isAccount := c.object.GetKind() == kindAccount
	switch {
	case !isKnown:
		c.omit("Holdfast has no such kind.")
		return nil
	case c.object.GetName() == "":
		return errors.New("metadata.name is required")
	case c.object.GetDeletionTimestamp() != nil && !isAccount:
		c.omit("it is being deleted.")
		return nil
	}

	var r reader
	convertSpec := mapping(kind.fields)
	converted, err := convertSpec(&r, "spec", c.object.Object["spec"])
	if err != nil {
		return err
	}

	for _, path := range r.unknown {
		c.omit("%s is not a known field of NACK.", path)
	}
	spec, _ := converted.(tree)
	if isAccount {
		return c.addAccount(spec)
	}
	if spec["name"] == nil {
		return errors.New("the spec has no name, bucket or durableName")
	}

	if err := kind.complete(c, spec); err != nil {
		return err
	}
	return c.addResource(spec)
}

func (c *converter) addResource(spec tree) error {
	connection, err := c.connectionOf(spec)
	if err != nil {
		return err
	}
	if spec["preventDelete"] == nil {
		c.unprotected++
	}

	adoption := v1beta1.AdoptionAdopt
	if spec["preventUpdate"] != nil {
		c.omit("spec.preventUpdate has no equivalent. The adoption blocks if the server differs, and later edits apply.")
	} else if c.CreateMissing {
		adoption = v1beta1.AdoptionAdoptOrCreate
	}

	for name := range commonFields {
		delete(spec, name)
	}
	spec["adoptionPolicy"] = adoption
	spec["deletionPolicy"] = v1beta1.DeletionRetain
	spec["connectionRef"] = tree{"name": connection}
	c.add(v1beta1.GroupVersion.WithKind("Nats"+c.object.GetKind()), c.object.GetName(), spec)
	return nil
}

func (c *converter) completeStream(spec tree) error {
	spec["storage"] = cmp.Or(spec["storage"], "Memory")
	if spec["sealed"] != nil { // the server overrides these, so they would block the adoption
		delete(spec, "maxAge")
		delete(spec, "discard")
		delete(spec, "allowRollup")
	}
	return c.completeStorage(spec)
}

func (c *converter) completeStorage(spec tree) error {
	if spec["storage"] == "Memory" { // it would otherwise stay missing after a restart of its servers
		spec["recreateOnLoss"] = true
	}

	origins := slices.Concat(get[[]any](spec, "sources"), []any{spec["mirror"]})
	for _, item := range origins {
		origin, _ := item.(tree)
		if origin != nil && origin["name"] == nil {
			return errors.New("a mirror or source has no name")
		}
		if origin["external"] != nil && get[string](origin, "external.apiPrefix") == "" {
			delete(origin, "external")
			c.omit("externalDeliverPrefix of %s needs externalApiPrefix.", origin["name"])
		}
	}
	return nil
}

func (c *converter) completeConsumer(spec tree) error {
	if spec["stream"] == nil {
		return errors.New("spec.streamName is required")
	}

	spec["ackPolicy"] = cmp.Or(spec["ackPolicy"], "None")
	if _, isSet := get[tree](c.object.Object, "spec")["ackWait"]; !isSet {
		spec["ackWait"] = defaultAckWait
	}
	if spec["backOff"] != nil { // the server replaces ackWait with the first delay
		delete(spec, "ackWait")
	}
	if spec["ackWait"] == defaultAckWait && spec["ackPolicy"] != "None" {
		c.warn("ackWait is 1ns, NACK's default, so messages are redelivered at once. Raise it after the adoption.")
	}

	if filters := get[[]any](spec, "filterSubjects"); len(filters) == 1 && spec["filterSubject"] == nil {
		spec["filterSubject"] = filters[0]
		delete(spec, "filterSubjects")
	}

	c.dropInapplicable(spec)
	return nil
}

// dropInapplicable removes the fields that the server does not accept for this type of consumer.
func (c *converter) dropInapplicable(spec tree) {
	drop := func(applies bool, needs string, names ...string) {
		for _, name := range names {
			if !applies && spec[name] != nil {
				delete(spec, name)
				c.warn("left out %s, which applies only to a consumer %s.", name, needs)
			}
		}
	}

	isPush := spec["deliverSubject"] != nil
	drop(isPush, "with deliverSubject", "flowControl", "heartbeat", "rateLimit")
	drop(!isPush, "without deliverSubject", "maxWaiting")
	drop(spec["deliverPolicy"] == "ByStartSequence", "with deliverPolicy ByStartSequence", "optStartSeq")
	drop(spec["deliverPolicy"] == "ByStartTime", "with deliverPolicy ByStartTime", "optStartTime")
}
