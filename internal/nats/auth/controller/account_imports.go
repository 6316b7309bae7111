package controller

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/blocked"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/claims"
)

// resolveImports returns the imports that are allowed. If others are not, it also returns a blocked.Error that lists
// them, and the account is signed without them. Without activate, it reads no Secrets and returns no tokens.
func (a *accountRun) resolveImports(ctx context.Context, activate bool) (jwt.Imports, error) {
	if a.account.isSystem {
		return a.stepdownImports(ctx)
	}
	var imports jwt.Imports
	var problems []string
	reason := v1beta1.ReasonImportsUnresolved
	for _, spec := range a.account.spec.Imports {
		imported, err := a.resolveImport(ctx, spec, activate)
		if err == nil {
			// An exporter's edit can make an import invalid, which must not invalidate the whole account.
			err = claims.ValidateImport(a.next.PublicKey, imported)
		}
		if err == nil {
			imports.Add(imported)
			continue
		}
		if isDenied(err) {
			reason = v1beta1.ReasonNoGrant
		}
		problems = append(problems, msgfmt.Because(a.importName(spec), strings.TrimSuffix(err.Error(), ".")))
	}
	if !activate {
		return imports, nil
	} else if len(problems) == 0 {
		a.set(v1beta1.ConditionReferencesResolved, metav1.ConditionTrue, v1beta1.ReasonAllImportsResolved, "")
		return imports, nil
	}
	err := blocked.Errorf(v1beta1.ReasonImportsUnresolved, "Some imports are omitted. %s.", msgfmt.Reasons(problems))
	a.set(v1beta1.ConditionReferencesResolved, metav1.ConditionFalse, reason, err.Error())
	return imports, err
}

func (a *accountRun) importName(spec v1beta1.Import) string {
	id := accountTarget(a.account.object, spec.AccountRef)
	if id.Namespace == a.account.object.GetNamespace() {
		return id.Name + "/" + spec.Export
	}
	return id.Namespace + "/" + id.Name + "/" + spec.Export
}

func (a *accountRun) resolveImport(ctx context.Context, spec v1beta1.Import, activate bool) (*jwt.Import, error) {
	exporter, err := a.resolveExporter(ctx, accountTarget(a.account.object, spec.AccountRef))
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(exporter.spec.Exports, func(export v1beta1.Export) bool { return export.Name == spec.Export })
	if i < 0 {
		return nil, errors.New("the account has no export with that name")
	}
	export, previous := exporter.spec.Exports[i], a.previousImport(a.importName(spec))
	// The previous key keeps the import working while the exporter rebuilds a lost status.
	key := cmp.Or(exporter.status.PublicKey, previous.Account)
	if key == "" {
		return nil, notSigned(idOf(exporter.object))
	}
	imported := claims.Import(a.importName(spec), key, export, spec.LocalSubject)
	if export.Access != v1beta1.AccessPrivate {
		return imported, nil
	}
	if !slices.ContainsFunc(export.Importers, func(ref v1beta1.AccountReference) bool {
		return accountTarget(exporter.object, ref) == idOf(a.account.object)
	}) {
		return nil, errors.New("the export is private and does not list this account in importers")
	}
	if activate {
		imported.Token, err = a.activate(ctx, exporter, imported, previous.Token)
	}
	return imported, err
}

func (a *accountRun) resolveExporter(ctx context.Context, id objectID) (accountView, error) {
	object := emptyAccount(id.kind)
	if err := a.resolve(ctx, a.account.object, id, object, client.UnsafeDisableDeepCopy); err != nil {
		return accountView{}, err
	}
	exporter := viewAccount(object)
	switch {
	case id == idOf(a.account.object):
		return exporter, errors.New("an account cannot import from itself")
	case exporter.operatorID() != a.account.operatorID():
		return exporter, errors.New("the account belongs to another NatsOperator")
	case exporter.status.PublicKey == "" && !hasEmptyStatus(object):
		return exporter, notSigned(id)
	}
	return exporter, a.authorize(ctx, a.client, object, exporter.operatorID())
}

func (a *accountRun) previousImport(name string) jwt.Import {
	for _, imported := range ptr.Deref(a.current, jwt.AccountClaims{}).Imports {
		if imported.Name == name {
			return *imported
		}
	}
	return jwt.Import{}
}

// activate returns the activation token for a private export. It keeps the previous token if that is still correct or
// the exporter's seeds are unavailable.
func (a *accountRun) activate(
	ctx context.Context, exporter accountView, imported *jwt.Import, previous string,
) (string, error) {
	signers, err := a.keys.Signers(ctx, exporter.owner())
	// Two accounts that import from each other need tokens before either can be adopted and signed.
	if exporter.status.JWT != "" {
		signers = signers.Only(exporter.status.SigningKeys...)
	}
	switch {
	case len(signers) == 0 && previous != "":
		return previous, nil
	case len(signers) == 0:
		return "", cmp.Or(err, errors.New("the account has no usable signing key"))
	}
	var accepted []string
	if exporter.isInEffect(exporter.status.JWT) {
		accepted = exporter.status.SigningKeys
	}
	signer := signers.Choose(claims.Header(previous).Issuer, accepted)
	a.waiting = a.waiting || signer.Retiring
	return claims.Sign(claims.Activation(a.next.PublicKey, imported), signer, previous)
}

// stepdownImports returns the system account's imports from every signed account with the jetstream-stepdown preset.
func (a *accountRun) stepdownImports(ctx context.Context) (jwt.Imports, error) {
	accounts, err := a.listAccounts(ctx, referencing(a.account.operatorID()))
	exporters := sets.New[string]()
	for _, view := range accounts {
		if view.exportsStepdown() && view.status.JWT != "" && !isDeleting(view.object) {
			exporters.Insert(view.status.PublicKey)
		}
	}
	var imports jwt.Imports
	for _, key := range sets.List(exporters.Delete("")) {
		imports.Add(claims.StepdownImports(key)...)
	}
	return imports, err
}
