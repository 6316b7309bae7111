package claims

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/jsaccess"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

// maxOverlaps limits the entries that are built from two which merely overlap. Two lists of 256 could give 65,536.
const maxOverlaps = 256

// Intersect returns the permission that allows what both old and wanted allow. It is old if wanted removes nothing.
//
// A list that has a subject both with and without a queue group can lose more queue groups than it must, because no
// permission expresses the exact result.
func Intersect(old, wanted jwt.Permission) jwt.Permission {
	if old.Deny.Contains(">") || !narrowsPermission(old, wanted) {
		return old
	}

	both := jwt.Permission{Allow: wanted.Allow, Deny: slices.Clone(old.Deny)}
	both.Deny.Add(wanted.Deny...)
	if len(old.Allow) == 0 {
		return both
	}

	var excluded []string
	both.Allow, excluded = shareEntries(old.Allow, orEverything(wanted.Allow))
	if len(both.Allow) == 0 { // an empty list would allow everything
		return denyAll()
	}

	// An entry with a queue group excludes the other groups, which an entry without one would otherwise admit.
	for _, subject := range excluded {
		isOpened := slices.ContainsFunc(both.Allow, func(entry string) bool {
			return !hasQueue(entry) && wildcard.Overlap(entry, subject)
		})
		isLimited := slices.ContainsFunc(queueSubjects(both.Allow), func(s string) bool { return covers(s, subject) })
		if isOpened && !isLimited {
			both.Deny.Add(subject + " >")
		}
	}
	return both
}

// shareEntries returns the entries that both allow lists have in common, and the subjects for which it has left out an
// entry with a queue group.
func shareEntries(old, wanted []string) (shared jwt.StringList, excluded []string) {
	oldLimits := queueSubjects(old)
	wantedLimits := queueSubjects(wanted)
	for _, a := range old {
		subjectA, queueA, _ := strings.Cut(a, " ")
		isKept := queueA == "" && coversAll(wanted, []string{a})
		if isKept {
			shared.Add(a)
		}

		for _, b := range wanted {
			subjectB, queueB, _ := strings.Cut(b, " ")
			subject, overlaps := wildcard.Intersect(subjectA, subjectB)
			if !overlaps || (isKept && queueB == "") {
				continue
			}

			queue, isShared := wildcard.Intersect(cmp.Or(queueA, queueB), cmp.Or(queueB, queueA))
			isShared = isShared && admitsQueue(queueA, queue, subject, oldLimits) &&
				admitsQueue(queueB, queue, subject, wantedLimits)
			if isShared && len(shared) < len(old)+len(wanted)+maxOverlaps {
				shared.Add(strings.TrimSpace(subject + " " + queue))
			} else if queueA+queueB != "" {
				excluded = append(excluded, subject)
			}
		}
	}
	return shared, lists.Unique(excluded)
}

// admitsQueue reports whether an entry with the group own, or none, admits the shared group to all of the subject. One
// without a group does not where its list limits subjects to certain groups.
func admitsQueue(own, shared, subject string, limited []string) bool {
	return own != "" || shared == "" ||
		!slices.ContainsFunc(limited, func(other string) bool { return wildcard.Overlap(other, subject) })
}

// queueSubjects returns the subjects of the entries that have a queue group.
func queueSubjects(entries []string) []string {
	return lists.Map(lists.Filter(entries, hasQueue), func(entry string) string {
		subject, _, _ := strings.Cut(entry, " ")
		return subject
	})
}

func denyAll() jwt.Permission { return jwt.Permission{Deny: jwt.StringList{">"}} }

// ValidPermissions returns the permissions of a spec, which may be nil, such that its invalid values remove nothing. It
// omits an invalid denial, and any allow list that is invalid in part. The result is only for comparisons.
func ValidPermissions(spec *v1beta1.Permissions) jwt.Permissions {
	if spec == nil {
		return jwt.Permissions{}
	}

	listed := jwt.Permissions{Pub: permission(spec.Publish), Sub: permission(spec.Subscribe)}
	all, err := jsaccess.Extend(listed, spec.JetStream)
	if err != nil {
		all = jwt.Permissions{Pub: jwt.Permission{Deny: listed.Pub.Deny}, Sub: jwt.Permission{Deny: listed.Sub.Deny}}
	}

	isValid := func(permitsQueue bool) func(string) bool {
		return func(entry string) bool {
			var results jwt.ValidationResults
			(&jwt.Permission{Allow: jwt.StringList{entry}}).Validate(&results, permitsQueue)
			return results.IsEmpty()
		}
	}
	all.Pub = validPart(all.Pub, isValid(false /* permitsQueue */))
	all.Sub = validPart(all.Sub, isValid(true /* permitsQueue */))
	return all
}

func validPart(all jwt.Permission, isValid func(entry string) bool) jwt.Permission {
	if !lists.All(all.Allow, isValid) {
		all.Allow = nil
	}
	all.Deny = lists.Filter(all.Deny, isValid)
	return all
}
