// Package loss describes the data or credentials that an action would discard.
//
// A decision that can destroy something returns a Loss. The controller then blocks until the user consents, or emits a
// warning event if the user already has. The kubectl plugin shows the same value before the action is requested.
// docs/reference/destructive-actions.md lists every such action and what counts as consent.
package loss

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// An Item is one object that would be discarded, entirely or in part.
type Item struct {
	// Kind is a lower-case noun such as "stream", "key" or "PVC". Name identifies the object, and is never a secret.
	Kind string `json:"kind"`
	Name string `json:"name"`
	// Count is the number of Units that would be discarded. It is nil if that is unknown, which never means zero.
	Count *uint64 `json:"count,omitempty"`
	// Unit is a singular noun with a regular plural, such as "message". It is empty if the object is not counted.
	Unit string `json:"unit,omitempty"`
	// UpperBound reports that the real number can be lower than Count.
	UpperBound bool `json:"upperBound,omitempty"`
}

// Whole returns an item for an object whose contents are not counted, such as a key.
func Whole(kind, name string) Item { return Item{Kind: kind, Name: name} }

// Exactly returns an item for an object that would lose count units.
func Exactly(kind, name string, count uint64, unit string) Item {
	return Item{Kind: kind, Name: name, Count: &count, Unit: unit}
}

// AtMost returns an item for an object that would lose up to count units.
func AtMost(kind, name string, count uint64, unit string) Item {
	return Item{Kind: kind, Name: name, Count: &count, Unit: unit, UpperBound: true}
}

// Unknown returns an item for an object whose contents could not be counted.
func Unknown(kind, name, unit string) Item { return Item{Kind: kind, Name: name, Unit: unit} }

// String returns a phrase such as "90 messages of stream orders".
func (i Item) String() string {
	object := i.Kind + " " + i.Name
	switch {
	case i.Unit == "":
		return object
	case i.Count == nil:
		return fmt.Sprintf("an unknown number of %ss of %s", i.Unit, object)
	}

	amount := fmt.Sprintf("%d %s", *i.Count, i.Unit)
	if *i.Count != 1 {
		amount += "s"
	}
	if i.UpperBound {
		amount = "up to " + amount
	}
	return amount + " of " + object
}

// A Loss lists everything that one action would discard, in a stable order. An empty Loss means that the action is
// known to discard nothing, so a decision that could not read an object must include it as Unknown.
type Loss []Item

// Without returns the items whose object is not in other, whatever their counts.
func (l Loss) Without(other Loss) Loss {
	type object struct{ kind, name string }
	known := map[object]bool{}
	for _, item := range other {
		known[object{item.Kind, item.Name}] = true
	}
	return slices.DeleteFunc(slices.Clone(l), func(item Item) bool { return known[object{item.Kind, item.Name}] })
}

// WithoutEmpty returns the items that have something to lose, or may have. Use it for what the user is asked to accept.
func (l Loss) WithoutEmpty() Loss {
	return lists.Filter(l, func(item Item) bool { return item.Count == nil || *item.Count > 0 })
}

// Phrases describes every item.
func (l Loss) Phrases() []string {
	return lists.Map(l, Item.String)
}

// Names returns the name of every item.
func (l Loss) Names() []string {
	return lists.Map(l, func(item Item) string { return item.Name })
}

// String describes the first five items and counts the rest. It is meant for events and other one-time messages.
func (l Loss) String() string { return msgfmt.Names(l.Phrases()) }

// Objects names the first five objects without their counts, and counts the rest. Use it in a condition if the counts
// can change while the action is blocked, so that a busy stream does not cause a status write in every reconcile.
func (l Loss) Objects() string {
	names := lists.Map(l, func(item Item) string { return item.Kind + " " + item.Name })
	return msgfmt.Names(names)
}
