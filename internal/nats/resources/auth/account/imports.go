package account

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

// Exporters gives access to the accounts that an account imports from.
type Exporters struct {
	// Get returns an account if the importer may reference it, and it may reference its NatsOperator.
	Get func(refs.ID) (refs.Account, error)
	// Signers returns an account's signing keys. If it is nil, private imports get no activation token.
	Signers func(refs.Account) (keys.Signers, error)
	// IsManaged reports whether a key is or was that of an account of this installation.
	IsManaged func(key string) (bool, error)
	// Now is compared with the expiry of supplied activation tokens.
	Now time.Time
}

// Imports are the imports that an account is allowed.
type Imports struct {
	Allowed jwt.Imports
	// Omitted is a problem that lists the imports that are not applied, or nil. Denied is true if one of them lacks a
	// grant.
	Omitted error
	Denied  bool
	// Retiring is true if a retiring key signed one of the activation tokens.
	Retiring bool
}

// ResolveImports resolves the imports in the spec.
func (s *State) ResolveImports(exporters Exporters) (result Imports) {
	var problems []string
	var remedies []wait.Remedy
	for _, spec := range s.Spec.Imports {
		if name, err := s.resolveImport(&result, spec, exporters); err != nil {
			result.Denied = result.Denied || refs.IsDenied(err)
			problem := resource.WaitOf(err)
			problems = append(problems, msgfmt.Because(name, strings.TrimSuffix(problem.Cause, ".")))
			if len(remedies) == 0 && resource.ReasonOf(err) == v1beta1.ReasonPending {
				remedies = problem.Remedies
			}
		}
	}

	if len(problems) > 0 {
		result.Omitted = resource.Waiting(v1beta1.ReasonImportsUnresolved,
			"Some imports are not applied. %s.", msgfmt.Reasons(problems)).With(remedies...).
			With(wait.EditSpec("Correct spec.imports, or create the accounts, exports and grants that it needs"))
	}
	return result
}

// resolveImport adds an import, and returns its name.
func (s *State) resolveImport(to *Imports, spec v1beta1.Import, from Exporters) (string, error) {
	if spec.PublicKey != "" {
		name := spec.PublicKey + "/" + spec.Subject
		return name, s.addForeignImport(to, name, spec, from)
	}
	id := refs.AccountTarget(s.Object, spec.AccountRef)
	name := strings.TrimPrefix(id.ObjectKey.String(), s.Object.GetNamespace()+"/") + "/" + spec.Export
	exporter, err := from.Get(id)
	if err != nil {
		return name, err
	}
	return name, s.addImport(to, name, spec, exporter, from)
}

// addForeignImport adds an import by public key. It refuses a managed account, whose key would bypass its grants and
// the importers of its exports.
func (s *State) addForeignImport(to *Imports, name string, spec v1beta1.Import, from Exporters) error {
	managed, err := from.IsManaged(spec.PublicKey)
	switch {
	case err != nil && s.previousImport(name).Account != spec.PublicKey: // a failed read must not end a working import
		return err
	case (managed && err == nil) || spec.PublicKey == s.Status.PublicKey:
		return errors.New("the account is managed here, so use accountRef and export")
	case !nkeys.IsValidPublicAccountKey(spec.PublicKey):
		return errors.New("publicKey is not a valid account key")
	}

	export := v1beta1.Export{Type: spec.Type, Subject: spec.Subject}
	imported := claims.Import(name, spec.PublicKey, export, spec.LocalSubject)
	imported.Token = strings.TrimSpace(spec.ActivationToken)
	if err := claims.ValidateImport(s.Status.PublicKey, imported); err != nil {
		if previous := s.previousImport(name); previous.Account == spec.PublicKey { // an invalid value removes nothing
			to.Allowed.Add(&previous)
		}
		return err
	}

	expires := claims.Header(imported.Token).Expires
	if expires != 0 && expires <= from.Now.Unix() {
		return errors.New("the activation token has expired")
	}

	to.Allowed.Add(imported)
	return nil
}

// addImport adds an import from a managed account, with an activation token if the export is private. An invalid
// edit of the import returns an error, and keeps the previous import.
func (s *State) addImport(to *Imports, name string, spec v1beta1.Import, exporter refs.Account, from Exporters) error {
	previous := s.previousImport(name)
	export, err := s.findExport(exporter, spec.Export)
	if err != nil {
		return err
	}

	// The previous key keeps the import working while the exporter rebuilds a lost status.
	key := cmp.Or(exporter.Status.PublicKey, previous.Account)
	exporterHasNoKey := exporter.Status.PublicKey == "" && len(exporter.Status.Conditions) > 0
	if key == "" || exporterHasNoKey {
		return refs.NotSigned(exporter.ID())
	}

	imported := claims.Import(name, key, export, spec.LocalSubject)
	if previous.Account != key || previous.Type != imported.Type { // its token is for another export
		previous = jwt.Import{}
	}
	invalid := claims.ValidateImport(s.Status.PublicKey, imported)
	isPrivate := export.Access == v1beta1.AccessPrivate
	wasPrivate := previous.Token != ""
	keepsToken, isAdmitted := false, true
	if invalid != nil || imported.Subject != previous.Subject || wasPrivate != isPrivate {
		imported, keepsToken, isAdmitted = s.followSigned(imported, &previous, exporter)
	}

	if (isPrivate || keepsToken) && from.Signers != nil {
		if !isAdmitted {
			return cmp.Or[error](invalid, resource.Waiting(v1beta1.ReasonPending,
				"the export waits until the spec of its account is signed").With(exporter.ID().Inspect(v1beta1.ConditionReady)))
		}
		signers, unread := from.Signers(exporter)
		signer := activationSigner(exporter, signers, previous.Token)
		imported.Token = previous.Token
		to.Retiring = to.Retiring || signer.Retiring
		switch {
		case signer.Pair != nil:
			imported.Token, err = claims.Sign(claims.Activation(s.Status.PublicKey, imported), signer, previous.Token)
		case previous.Token == "":
			err = cmp.Or(unread, errors.New("the account has no usable signing key"))
		}
	}
	if err != nil {
		return err
	}

	// An exporter's edit can make an import invalid, which must not invalidate the whole account.
	if err := claims.ValidateImport(s.Status.PublicKey, imported); err != nil {
		return err
	}

	to.Allowed.Add(imported)
	return invalid
}

// followSigned limits a changed import to the exporter's JWT, which lags behind its spec while an edit waits or is
// refused. keepsToken is true if that JWT still needs the previous token, and isAdmitted if a token opens nothing new.
func (s *State) followSigned(
	wanted, previous *jwt.Import, exporter refs.Account,
) (imported *jwt.Import, keepsToken, isAdmitted bool) {
	open := slices.DeleteFunc(claims.SignedExports(exporter.JWT), func(signed *jwt.Export) bool {
		return slices.ContainsFunc(exporter.PrivateExports, func(export v1beta1.PrivateExportStatus) bool {
			return export.Name == signed.Name && !s.isAmong(export.Importers, exporter)
		})
	})
	imported = claims.WorkingImport(wanted, previous, open)
	running := claims.ExportFor(imported, open)

	hadToken := previous.Token != "" && wildcard.Covers(previous.Subject, imported.Subject)
	isUnsigned := exporter.JWT == "" // during its adoption, only the spec says who has a token
	isAdmitted = hadToken || running != nil || isUnsigned || s.importsOnServers(imported)
	return imported, hadToken && running != nil && running.TokenReq, isAdmitted
}

// importsOnServers reports whether a JWT that the status lacks, as in a takeover, already has the import.
func (s *State) importsOnServers(imported *jwt.Import) bool {
	return slices.ContainsFunc(s.Others, func(other *jwt.AccountClaims) bool {
		return slices.ContainsFunc(other.Imports, func(old *jwt.Import) bool {
			isSameSource := old != nil && old.Account == imported.Account && old.Type == imported.Type
			return isSameSource && wildcard.Covers(old.Subject, imported.Subject)
		})
	})
}

func (s *State) isAmong(importers []v1beta1.AccountReference, exporter refs.Account) bool {
	return slices.ContainsFunc(importers, func(ref v1beta1.AccountReference) bool {
		return refs.AccountTarget(exporter.Object, ref) == s.ID()
	})
}

// RecordPrivateExports stores the importers of a spec that has been signed. The JWT does not name them.
func (s *State) RecordPrivateExports() {
	s.PrivateExports = nil
	for _, export := range s.Spec.Exports {
		if export.Access == v1beta1.AccessPrivate {
			signed := v1beta1.PrivateExportStatus{Name: export.Name, Importers: export.Importers}
			s.PrivateExports = append(s.PrivateExports, signed)
		}
	}
	if o, ok := s.Object.(*v1beta1.NatsAccount); ok {
		o.Status.PrivateExports = s.PrivateExports
	}
}

func (s *State) previousImport(name string) jwt.Import {
	for _, imported := range ptr.Deref(s.Current, jwt.AccountClaims{}).Imports {
		if imported.Name == name {
			return *imported
		}
	}
	return jwt.Import{}
}

// findExport returns the named export of another account, if this account may import it.
func (s *State) findExport(exporter refs.Account, name string) (v1beta1.Export, error) {
	var none v1beta1.Export
	exports := exporter.Spec.Exports
	if ptr.Deref(exporter.MonitoringExports(), false) {
		exports = claims.MonitoringExportsFor(s.Status.PublicKey)
	}

	i := slices.IndexFunc(exports, func(export v1beta1.Export) bool { return export.Name == name })

	switch {
	case exporter.ID() == s.ID():
		return none, errors.New("an account cannot import from itself")
	case exporter.Operator() != s.Operator():
		return none, errors.New("the account belongs to another NatsOperator")
	case i < 0 && exporter.IsSystem && len(exports) == 0:
		return none, errors.New("the system account does not set spec.monitoringExports to true")
	case i < 0:
		return none, errors.New("the account has no export with that name")
	case exports[i].Access == v1beta1.AccessPrivate && !s.isAmong(exports[i].Importers, exporter):
		return none, errors.New("the export is private and does not list this account in importers")
	}
	return exports[i], nil
}

// activationSigner returns the key for the token that replaces previous, or the zero Key if none is usable.
func activationSigner(exporter refs.Account, signers keys.Signers, previous string) keys.Key {
	// Two accounts that import from each other need tokens before either can be adopted and signed.
	if exporter.JWT != "" {
		signers = signers.Only(exporter.Status.SigningKeys...)
	}
	var accepted []string
	if exporter.IsInEffect() {
		accepted = exporter.Status.SigningKeys
	}
	return signers.Choose(claims.Header(previous).Issuer, accepted)
}

// StepdownImports returns the system account's imports from every signed account with the jetstream-stepdown preset.
func StepdownImports(accounts []refs.Account) (imports jwt.Imports) {
	exporters := sets.New[string]()
	for _, view := range accounts {
		if view.ExportsStepdown() && view.JWT != "" && view.Object.GetDeletionTimestamp() == nil {
			exporters.Insert(view.Status.PublicKey)
		}
	}
	for _, key := range sets.List(exporters.Delete("")) {
		imports.Add(claims.StepdownImports(key)...)
	}
	return imports
}
