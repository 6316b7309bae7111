package claims

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

// permits decides about a subscription as nats-server does. queue may be empty.
func permits(p jwt.Permission, subject, queue string) bool {
	isListed := func(entries []string) (plain, hasGroups, grouped bool) {
		for _, entry := range entries {
			pattern, group, _ := strings.Cut(entry, " ")
			if server.SubjectMatchesFilter(subject, pattern) {
				plain = plain || group == ""
				hasGroups = hasGroups || (group != "" && queue != "")
				grouped = grouped || (queue != "" && (group == queue || group == ">"))
			}
		}
		return plain, hasGroups, grouped
	}

	allowed, hasGroups, grouped := isListed(p.Allow)
	if hasGroups {
		allowed = grouped
	}
	denied, _, deniesGroup := isListed(p.Deny)
	return (allowed || len(p.Allow) == 0) && !denied && !deniesGroup
}

func randomPermission(random *rand.Rand) (p jwt.Permission) {
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	entry := func() string {
		return pick("", "a.", "b.", "*.", "a.*.") + pick("a", "b", "*", ">") + pick("", "", "", "", " q", " r")
	}
	for range random.IntN(4) {
		p.Allow.Add(entry())
	}
	if random.IntN(3) == 0 {
		p.Deny.Add(entry())
	}
	return p
}

// mixesQueues reports whether the permission allows a subject both with and without a queue group.
func mixesQueues(p jwt.Permission) bool {
	return slices.ContainsFunc(queueSubjects(p.Allow), func(subject string) bool {
		return slices.ContainsFunc(p.Allow, func(entry string) bool {
			return !hasQueue(entry) && wildcard.Overlap(entry, subject)
		})
	})
}

func TestIntersectAllowsNeverMoreAndNeverLess(t *testing.T) {
	subjects := lists.FlatMap([]string{"", "a.", "b.", "c.", "a.a.", "a.c.", "b.a.", "a.b.c."}, func(p string) []string {
		return []string{p + "a", p + "b", p + "c"}
	})

	random := rand.New(rand.NewPCG(1, 0))
	for range 3000 {
		old := randomPermission(random)
		wanted := randomPermission(random)

		both := Intersect(old, wanted)

		for _, subject := range subjects {
			for _, queue := range []string{"", "q", "r", "s"} {
				want := permits(old, subject, queue) && permits(wanted, subject, queue)
				mayBeLess := queue != "" && want && (mixesQueues(old) || mixesQueues(wanted))
				if got := permits(both, subject, queue); got != want && !mayBeLess {
					t.Fatalf("%q and %q give %q: permits %q in group %q = %t, want %t",
						old, wanted, both, subject, queue, got, want)
				}
			}
		}

		// Each reconcile starts from the last result, and must come to sign no further JWT.
		second := Intersect(both, wanted)
		if third := Intersect(second, wanted); len(third.Allow) != len(second.Allow) || len(third.Deny) != len(second.Deny) {
			t.Fatalf("%q and %q give %q, then %q, and then %q", old, wanted, both, second, third)
		}
	}
}
