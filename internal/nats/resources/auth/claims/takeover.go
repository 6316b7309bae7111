package claims

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/nats-io/jwt/v2"
	"k8s.io/apimachinery/pkg/util/sets"
)

// Dropped returns the sorted paths of the claims that existing sets and wanted leaves at their defaults. It returns
// nothing for a JWT that the controller signed.
//
// The comparison uses the JSON encoding, so it covers every claim that the JWT library knows.
func Dropped(existing, wanted *jwt.AccountClaims) []string {
	if IsManaged(existing) {
		return nil
	}

	before := flatten(existing)
	after := flatten(wanted)
	defaults := flatten(jwt.NewAccountClaims(existing.Subject))
	var dropped []string
	// A zero limit is omitted from the encoding, so its path appears only in the defaults.
	for _, path := range sets.List(sets.KeySet(before).Union(sets.KeySet(defaults))) {
		if before[path] == defaults[path] || after[path] != defaults[path] {
			continue
		}
		// Unlimited storage enables JetStream. Any other unlimited value is equivalent to the default.
		if before[path] != "-1" || strings.HasSuffix(path, "_storage") {
			dropped = append(dropped, path)
		}
	}
	return dropped
}

// paths maps the path of each claim to its JSON value.
type paths map[string]string

// flatten returns the paths of an account's claims. A list entry's path contains the fields that identify it.
func flatten(claims *jwt.AccountClaims) paths {
	found := paths{}
	for _, export := range claims.Exports {
		if export == nil {
			continue
		}

		other := *export
		other.Name = ""
		other.Subject = ""
		other.Type = jwt.Unknown
		if other.ResponseType == jwt.ResponseTypeSingleton {
			other.ResponseType = ""
		}
		found.addEntry(fmt.Sprintf("exports[%s %s]", export.Type, export.Subject), &other)
	}

	for _, imported := range claims.Imports {
		if imported == nil {
			continue
		}
		other := *imported
		other.Name = ""
		other.Subject = ""
		other.Type = jwt.Unknown
		other.Account = ""
		other.Token = ""
		found.addEntry(fmt.Sprintf("imports[%s %s from %s]", imported.Type, imported.Subject, imported.Account), &other)
	}

	for key, scope := range claims.SigningKeys {
		found.addEntry("signing_keys["+key+"]", map[string]bool{"scope": scope != nil})
	}

	for path, entries := range map[string][]string{
		"tags": claims.Tags, "authorization.auth_users": claims.Authorization.AuthUsers,
		"authorization.allowed_accounts": claims.Authorization.AllowedAccounts,
	} {
		for _, entry := range entries {
			found.addEntry(path+"["+entry+"]", nil)
		}
	}

	for source, destinations := range claims.Mappings {
		for _, to := range destinations {
			path := fmt.Sprintf("mappings[%s to %s]", source, to.Subject)
			found.addEntry(path, map[string]bool{"weight": to.GetWeight() != fullWeight, "cluster": to.Cluster != ""})
		}
	}

	other := claims.Account
	other.Authorization.AuthUsers = nil
	other.Authorization.AllowedAccounts = nil
	other.Mappings = nil
	other.Exports = nil
	other.Imports = nil
	other.SigningKeys = nil
	other.GenericFields = jwt.GenericFields{}
	other.Revocations = nil // always preserved
	found.add("", &other)
	return found
}

// addEntry adds a list entry and its fields.
func (p paths) addEntry(path string, fields any) {
	p[path] = "true"
	p.add(path, fields)
}

// add adds a value, or recursively the fields of an object. It omits false and null.
func (p paths) add(path string, value any) {
	encoded, err := json.Marshal(value)
	if err != nil {
		p[path] = err.Error()
		return
	}

	var fields map[string]json.RawMessage
	isObject := json.Unmarshal(encoded, &fields) == nil
	if !isObject && string(encoded) != "false" {
		p[path] = string(encoded)
	}

	for name, field := range fields {
		p.add(strings.TrimPrefix(path+"."+name, "."), field)
	}
}
