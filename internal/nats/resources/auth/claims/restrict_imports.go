package claims

import (
	"cmp"
	"slices"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

// RetainImports returns the parts of the previous imports that are still allowed, each with the newer activation token.
func RetainImports(previous, allowed jwt.Imports) (retained jwt.Imports) {
	var narrowed jwt.Imports
	for _, imported := range previous {
		if kept := wholeImport(imported, allowed); kept != nil {
			retained.Add(kept)
		} else {
			narrowed.Add(importParts(imported, allowed)...)
		}
	}

	for _, part := range narrowed {
		isNested := slices.ContainsFunc(retained, func(other *jwt.Import) bool { // which makes a JWT invalid
			a, b := localPattern(part), localPattern(other)
			return isSameSource(part, other) && (a.IsContainedIn(b) || b.IsContainedIn(a))
		})
		if !isNested {
			retained.Add(part)
		}
	}
	return retained
}

// NarrowsImports reports whether allowed lacks a part of the previous imports.
func NarrowsImports(previous, allowed jwt.Imports) bool {
	return slices.ContainsFunc(previous, func(imported *jwt.Import) bool { return wholeImport(imported, allowed) == nil })
}

// wholeImport returns the import if all of it is allowed, and otherwise nil.
func wholeImport(imported *jwt.Import, allowed jwt.Imports) *jwt.Import {
	for _, part := range importParts(imported, allowed) {
		if part.Subject == imported.Subject {
			return part
		}
	}
	return nil
}

// importParts returns what the import shares with each allowed one, under its previous local name.
func importParts(imported *jwt.Import, allowed jwt.Imports) (parts jwt.Imports) {
	for _, next := range allowed {
		subject, overlaps := wildcard.Intersect(imported.Subject, next.Subject)
		if !overlaps || !isSameSource(imported, next) {
			continue
		}

		part := *imported
		part.Subject = subject
		part.Token = cmp.Or(next.Token, imported.Token)
		local := wildcard.Rename(imported.Subject, imported.LocalSubject, subject)
		if subject != imported.Subject && imported.LocalSubject != "" {
			part.LocalSubject = local
		}

		// Another import takes over a part only under the same local name.
		isContinued := next.Name == imported.Name || local == wildcard.Rename(next.Subject, next.LocalSubject, subject)
		if next.Subject == imported.Subject {
			parts = slices.Insert(parts, 0, &part)
		} else if isContinued && part.GetTo() == "" {
			parts.Add(&part)
		}
	}
	return parts
}

func isSameSource(a, b *jwt.Import) bool { return a.Account == b.Account && a.Type == b.Type }

// localPattern returns the subjects of an import in the importing account.
func localPattern(imported *jwt.Import) jwt.Subject {
	return cmp.Or(imported.LocalSubject.ToSubject(), imported.Subject)
}

// SignedExports returns the exports in an account's JWT, or none if it is not signed.
func SignedExports(token string) jwt.Exports {
	account, err := jwt.DecodeAccountClaims(token)
	if err != nil {
		return nil
	}
	return account.Exports
}

// ExportFor returns the export that covers all of the import, or nil.
func ExportFor(imported *jwt.Import, exports jwt.Exports) *jwt.Export {
	return lists.FirstOrZero(exports, func(export *jwt.Export) bool {
		return export.Type == imported.Type && wildcard.Covers(export.Subject, imported.Subject)
	})
}

// WorkingImport returns wanted, unless the servers would ignore it, because it is invalid or asks for more than the
// signed exports. It then returns the part of previous that is still wanted, if there is one, without its token.
func WorkingImport(wanted, previous *jwt.Import, signed jwt.Exports) *jwt.Import {
	if ValidateImport("" /* importer */, wanted) == nil && ExportFor(wanted, signed) != nil {
		return wanted
	}

	limit := *wanted
	if !isSubject(wanted.Subject) { // an invalid value removes nothing
		limit.Subject = previous.Subject
	}
	parts := importParts(previous, jwt.Imports{&limit})
	if len(parts) == 0 {
		return wanted
	}
	parts[0].Token = ""
	return parts[0]
}
