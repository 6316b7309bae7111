package accounts

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

// byName indexes accounts.
type byName map[v1beta1.AccountName]v1beta1.StaticAccount

// validate rejects what the schema admits but nats-server does not. All servers share the file, so none could start
// with it.
func validate(spec v1beta1.NatsClusterSpec) error {
	system := v1beta1.AccountName(render.StaticSystemAccount(spec))
	all := byName{system: {}}
	for _, account := range spec.StaticAuth.Accounts {
		all[account.Name] = account
	}

	for _, account := range withGlobal(spec.StaticAuth) {
		if err := all.validateAccount(account, system, spec.JetStream != nil); err != nil {
			return fmt.Errorf("account %s %w", account.Name, err)
		}
	}

	for _, remote := range spec.LeafRemotes {
		if _, exists := all[remote.LocalAccount]; remote.LocalAccount != "" && !exists {
			return fmt.Errorf("account %s is not defined, but spec.leafRemotes uses it", remote.LocalAccount)
		}
	}

	if err := validateUsers(render.StaticUsers(spec.StaticAuth)); err != nil {
		return err
	}
	return validateCallout(spec)
}

// Check returns why the spec's staticAuth cannot be applied in full, or nil. secrets has the data of each Secret.
func Check(spec v1beta1.NatsClusterSpec, secrets map[string]map[string][]byte) error {
	if problems := loginsOf(spec.StaticAuth, secrets).problems; len(problems) > 0 {
		return errors.New(msgfmt.Clauses(problems))
	}
	return validate(spec)
}

func (all byName) validateAccount(account v1beta1.StaticAccount, system v1beta1.AccountName, jetStream bool) error {
	if err := validateJetStream(account, system, jetStream); err != nil {
		return err
	}
	if err := validateTraffic(account, system); err != nil {
		return err
	}
	if err := all.validateExports(account); err != nil {
		return err
	}
	return all.validateImports(account)
}

func validateTraffic(account v1beta1.StaticAccount, system v1beta1.AccountName) error {
	if account.Name == system && (len(account.Mappings) > 0 || account.MaxConnections > 0) {
		return errors.New("is the system account, where mappings or maxConnections could cut off the controller")
	}

	for _, mapping := range account.Mappings {
		if !natsconf.IsKey(mapping.Source) {
			return fmt.Errorf("cannot map %q: it has a quote, a backslash or a control character", mapping.Source)
		}
	}

	_, err := claims.Mappings(account.Mappings)
	return err
}

func validateUsers(users []v1beta1.StaticUser) error {
	seen := map[string]bool{}
	logins := map[string]string{}
	anonymous := ""
	for _, user := range users {
		if seen[user.Name] {
			return fmt.Errorf("user %s is in two accounts; rename one", user.Name)
		}

		if _, err := subjectsOf(ptr.Deref(user.Permissions, v1beta1.Permissions{})); err != nil {
			return fmt.Errorf("user %s: %w", user.Name, err)
		}

		login := loginName(user)
		if other, taken := logins[login]; taken {
			return fmt.Errorf("users %s and %s both log in as %s; change one", other, user.Name, login)
		}

		logins[login] = user.Name
		seen[user.Name] = true
		if !ptr.Deref(user.Anonymous, false) {
			continue
		}
		if anonymous != "" {
			return fmt.Errorf("users %s and %s are both anonymous; keep one", anonymous, user.Name)
		}
		anonymous = user.Name
	}
	return nil
}

// maxStorageLimit is the highest memory or file limit of an account: 32Pi.
const maxStorageLimit = 1 << 55

func validateJetStream(account v1beta1.StaticAccount, system v1beta1.AccountName, enabled bool) error {
	invalid := func(limit *resource.Quantity) bool {
		return limit != nil && (limit.Sign() < 0 || limit.CmpInt64(maxStorageLimit) > 0)
	}

	switch js := account.JetStream; {
	case account.Name == render.DefaultSystemAccount && account.Name != system:
		return errors.New("can only be the system account; rename it")
	case js == nil:
		return nil
	case account.Name == system:
		return errors.New("is the system account, which cannot have jetstream")
	case !enabled:
		return errors.New("has jetstream, which needs spec.jetstream")
	case invalid(js.MaxMemoryStore) || invalid(js.MaxFileStore):
		return errors.New("has a storage limit that is not from 0 to 32Pi")
	}
	return nil
}

func (all byName) validateExports(account v1beta1.StaticAccount) error {
	for i, export := range account.Exports {
		for _, name := range export.Importers {
			if _, exists := all[name]; !exists {
				return fmt.Errorf("exports %s to the undefined account %s", export.Subject, name)
			}
		}
		overlaps := func(e v1beta1.StaticExport) bool {
			return e.Type == export.Type && wildcard.Overlap(e.Subject, export.Subject)
		}
		if slices.ContainsFunc(account.Exports[:i], overlaps) {
			return fmt.Errorf("has overlapping exports of %s; combine them", export.Subject)
		}
	}
	return nil
}

func (all byName) validateImports(account v1beta1.StaticAccount) error {
	for i, from := range account.Imports {
		repeats := func(o v1beta1.StaticImport) bool {
			return o.Type == from.Type && o.Account == from.Account && (o.Subject == from.Subject || local(o) == local(from))
		}

		switch {
		case !all.permits(account.Name, from):
			return fmt.Errorf("imports %s, but account %s has no such %s export for it", from.Subject, from.Account, from.Type)
		case wildcards(from.Subject) != wildcards(local(from)) || wildcard.HasReference(from.Subject+"."+local(from)):
			return fmt.Errorf("imports %s with a localSubject that does not repeat its wildcards as * and >", from.Subject)
		case slices.ContainsFunc(account.Imports[:i], repeats):
			return fmt.Errorf("imports %s twice", from.Subject)
		case all.formsCycle(account.Name, from):
			return fmt.Errorf("imports %s, which forms a cycle with other imports; use distinct subjects", from.Subject)
		}
	}
	return nil
}

// permits reports whether another account exports what the importer asks for.
func (all byName) permits(importer v1beta1.AccountName, from v1beta1.StaticImport) bool {
	if from.Account == importer {
		return false
	}
	return slices.ContainsFunc(all[from.Account].Exports, func(e v1beta1.StaticExport) bool {
		admits := len(e.Importers) == 0 || slices.Contains(e.Importers, importer)
		return admits && e.Type == from.Type && wildcard.Covers(e.Subject, from.Subject)
	})
}

// formsCycle reports whether nats-server would take the import of an account for a cycle.
func (all byName) formsCycle(account v1beta1.AccountName, from v1beta1.StaticImport) bool {
	follow := func(subject v1beta1.Subject) bool {
		return all.revisits(from.Type, subject, from.Account, map[v1beta1.AccountName]bool{account: true})
	}
	return follow(local(from)) || (from.Type == v1beta1.ExportStream && follow(from.Subject))
}

// revisits follows the imports of the account at that overlap with subject, and reports whether one leads to an account
// that it has passed.
func (all byName) revisits(
	kind v1beta1.ExportType, subject v1beta1.Subject, at v1beta1.AccountName, passed map[v1beta1.AccountName]bool,
) bool {
	return slices.ContainsFunc(all[at].Imports, func(next v1beta1.StaticImport) bool {
		compared := local(next)
		if kind == v1beta1.ExportService {
			compared = next.Subject
		}
		if next.Type != kind || !wildcard.Overlap(subject, compared) {
			return false
		}
		passed[at] = true
		return passed[next.Account] || all.revisits(kind, subject, next.Account, passed)
	})
}

// local returns the subject under which the importing account sees the import.
func local(from v1beta1.StaticImport) v1beta1.Subject { return cmp.Or(from.LocalSubject, from.Subject) }

func tokens(subject v1beta1.Subject) []string { return strings.Split(string(subject), ".") }

// wildcards returns the subject's wildcard tokens in order, such as "**>".
func wildcards(subject v1beta1.Subject) string {
	return strings.Join(slices.DeleteFunc(tokens(subject), func(t string) bool { return t != "*" && t != ">" }), "")
}
