package claims

import (
	"slices"

	"github.com/nats-io/jwt/v2"
)

// Intersect returns a permission that allows only subjects that both old and wanted allow. It is old if wanted removes
// nothing. Of two patterns that merely overlap, such as a.* and *.b, it keeps neither.
func Intersect(old, wanted jwt.Permission) jwt.Permission {
	if old.Deny.Contains(">") || !narrowsPermission(old, wanted) {
		return old
	}

	both := jwt.Permission{Deny: slices.Clone(old.Deny)}
	both.Deny.Add(wanted.Deny...)
	if len(old.Allow) == 0 {
		both.Allow = wanted.Allow
		return both
	}

	for _, subject := range old.Allow {
		if len(wanted.Allow) == 0 || coversAll(wanted.Allow, []string{subject}) {
			both.Allow.Add(subject)
		}
	}
	for _, subject := range wanted.Allow {
		if coversAll(old.Allow, []string{subject}) {
			both.Allow.Add(subject)
		}
	}

	if len(both.Allow) == 0 { // an empty list would allow everything
		return denyAll()
	}
	return both
}

func denyAll() jwt.Permission { return jwt.Permission{Deny: jwt.StringList{">"}} }
