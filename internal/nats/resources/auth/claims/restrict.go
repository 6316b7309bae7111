package claims

import (
	"maps"
	"slices"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

// Restrict returns the claims without the exports, role permissions and connections that the spec no longer allows. The
// spec may be invalid. If denyRoles is true, a role that loses a subject loses all, which never enlarges the JWT.
func Restrict(account *jwt.AccountClaims, spec v1beta1.NatsAccountSpec, denyRoles bool) *jwt.AccountClaims {
	reduced := *account
	reduced.Exports = keepExports(account.Exports, lists.FlatMap(spec.Exports, expand))

	reduced.SigningKeys = maps.Clone(account.SigningKeys)
	for key, scope := range account.SigningKeys {
		role, isRole := scope.(*jwt.UserScope)
		if !isRole {
			continue
		}
		if wanted := lists.Find(spec.Roles, func(r v1beta1.Role) bool { return string(r.Name) == role.Role }); wanted != nil {
			narrowed := *role
			narrowed.Template = narrowRole(role.Template, *wanted, denyRoles)
			reduced.SigningKeys[key] = &narrowed
		}
	}

	if spec.Limits != nil {
		wanted := jwt.NewAccountClaims(account.Subject).Limits
		setLimits(&wanted, *spec.Limits)
		reduced.Limits.Conn = lowerLimit(account.Limits.Conn, wanted.Conn)
		reduced.Limits.LeafNodeConn = lowerLimit(account.Limits.LeafNodeConn, wanted.LeafNodeConn)
	}
	return &reduced
}

func lowerLimit(a, b int64) int64 {
	if a < 0 || b < 0 { // no limit
		return max(a, b)
	}
	return min(a, b)
}

// keepExports returns the parts of the previous exports that are also wanted. A JWT cannot have one export within
// another, so the wider part stays, unless it would make a public part private.
func keepExports(previous jwt.Exports, wanted []*jwt.Export) (kept jwt.Exports) {
	parts := lists.FlatMap(previous, func(export *jwt.Export) []*jwt.Export { return wantedParts(export, wanted) })
	for _, part := range parts {
		hasWider := slices.ContainsFunc(parts, func(other *jwt.Export) bool {
			isWider := other.Subject != part.Subject && wildcard.Covers(other.Subject, part.Subject)
			wouldClose := other.Name == part.Name && other.TokenReq && !part.TokenReq
			return other.Type == part.Type && isWider && !wouldClose
		})
		isRepeated := slices.ContainsFunc(kept, func(other *jwt.Export) bool {
			isNested := part.Subject.IsContainedIn(other.Subject) || other.Subject.IsContainedIn(part.Subject)
			return other.Type == part.Type && isNested
		})
		if !hasWider && !isRepeated {
			kept.Add(part)
		}
	}
	return kept
}

// wantedParts returns what the export shares with each wanted one. A part is private if either of them is.
func wantedParts(export *jwt.Export, wanted []*jwt.Export) (parts []*jwt.Export) {
	for _, next := range wanted {
		subject, overlaps := wildcard.Intersect(export.Subject, next.Subject)
		if next.Name == export.Name && !isSubject(next.Subject) { // an invalid value removes nothing
			subject, overlaps = export.Subject, true
		}
		// These settings refer to the wildcards of the whole subject.
		isDivisible := subject == export.Subject || (export.AccountTokenPosition == 0 && export.Latency == nil)
		if !overlaps || next.Type != export.Type || !isSubject(subject) || !isDivisible {
			continue
		}

		part := *export
		part.Subject = subject
		part.TokenReq = export.TokenReq || next.TokenReq

		// The entry with the export's name comes first, so that an added entry cannot make the export private.
		if next.Name == export.Name {
			parts = slices.Insert(parts, 0, &part)
		} else {
			parts = append(parts, &part)
		}
	}
	return parts
}

func isSubject(subject jwt.Subject) bool {
	var results jwt.ValidationResults
	subject.Validate(&results)
	return results.IsEmpty()
}

// narrowRole returns what both the old permissions of a role and its spec allow.
func narrowRole(old jwt.UserPermissionLimits, spec v1beta1.Role, deny bool) jwt.UserPermissionLimits {
	wanted := ValidPermissions(spec.Permissions)
	wanted.Pub = validPart(wanted.Pub, hasKnownTemplates)
	wanted.Sub = validPart(wanted.Sub, hasKnownTemplates)

	both := old
	both.Pub = Intersect(old.Pub, wanted.Pub)
	both.Sub = Intersect(old.Sub, wanted.Sub)
	if deny || checkRole(spec.Name, &jwt.UserClaims{User: jwt.User{UserPermissionLimits: both}}) != nil {
		if narrowsPermission(old.Pub, wanted.Pub) {
			both.Pub = denyAll()
		}
		if narrowsPermission(old.Sub, wanted.Sub) {
			both.Sub = denyAll()
		}
	}

	types := jwt.StringList(lists.Map(spec.ConnectionTypes, func(t v1beta1.ConnectionType) string { return string(t) }))
	if len(types) > 0 && len(old.AllowedConnectionTypes) > 0 {
		types = lists.Filter(old.AllowedConnectionTypes, types.Contains)
		if len(types) == 0 { // an empty list would allow all
			types = jwt.StringList{jwt.ConnectionTypeInProcess}
		}
	}
	if len(types) > 0 {
		both.AllowedConnectionTypes = slices.Clone(types)
	}
	return both
}
