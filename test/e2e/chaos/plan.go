// Package chaos overlaps random changes and faults on the local cluster, and then checks that no acknowledged write is
// lost, no revoked credential works, and the remedies in status.waits lead back to a healthy cluster. Run it with
// "make chaos". The files without a build tag plan a run and draw its history, and the tests carry it out.
package chaos

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// A Kind is a change that a user makes, or a fault.
type Kind string

// The changes.
const (
	Rollout Kind = "rollout"
	Scale   Kind = "scale"
	Replace Kind = "replace"
	Rotate  Kind = "rotate"
	Prune   Kind = "prune"
	Revert  Kind = "revert"
)

// The faults. Blackout cuts the power of all nodes at once.
const (
	PowerCut      Kind = "power cut"
	Blackout      Kind = "blackout"
	Partition     Kind = "partition"
	Freeze        Kind = "freeze"
	FullDisk      Kind = "full disk"
	Damage        Kind = "damaged file"
	OperatorCrash Kind = "operator crash"
)

// Changes and Faults list the kinds.
var (
	Changes = []Kind{Rollout, Scale, Replace, Rotate, Prune, Revert}
	Faults  = []Kind{PowerCut, Blackout, Partition, Freeze, FullDisk, Damage, OperatorCrash}
)

// A Step is one planned change or fault.
type Step struct {
	Kind Kind
	// At counts from the start of the run. For is how long a fault or a prune lasts.
	At, For time.Duration
	// Choice is a random number that selects the target among those that exist at that time.
	Choice int
}

// opening is the length of the first fault.
const opening = time.Minute

// Plan returns the steps of a run in order. The same seed gives the same steps, although the servers' timing varies.
// Every kind occurs within 15 minutes. Each run opens with a rollout during a partition, which must stop no
// other member.
func Plan(seed uint64, length time.Duration) []Step {
	steps := []Step{{Kind: Partition, For: opening, Choice: int(seed % 3)}, {Kind: Rollout, At: opening / 3}}
	steps = slices.Concat(steps, deal(rand.NewPCG(seed, 1), Changes, length), deal(rand.NewPCG(seed, 2), Faults, length))
	slices.SortStableFunc(steps, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
	return steps
}

// deal draws the kinds like cards from a deck, which it shuffles again when it is empty.
func deal(source rand.Source, kinds []Kind, length time.Duration) (steps []Step) {
	random := rand.New(source) //nolint:gosec // a run must be repeatable
	seconds := func(from, to int) time.Duration { return time.Duration(from+random.IntN(to-from)) * time.Second }
	var deck []int
	for at := opening + seconds(5, 30); at < length; at += seconds(5, 130) {
		if len(deck) == 0 {
			deck = random.Perm(len(kinds))
		}
		steps = append(steps, Step{Kind: kinds[deck[0]], At: at, For: seconds(5, 45), Choice: random.Int()})
		deck = deck[1:]
	}
	return steps
}
