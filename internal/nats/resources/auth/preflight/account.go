package preflight

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/account"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/tenancy"
)

func (c Checker) previewAccount(ctx context.Context, object *v1beta1.NatsAccount) preview.Steps {
	callout := account.PreviewCallout(object)
	s := &account.State{Account: refs.View(object), OwnerID: c.OwnerID, MaxSize: revocation.MaxJWT}
	s.Current = claims.DecodeOwn(s.JWT, s.Status.PublicKey)

	var operator v1beta1.NatsOperator
	parent := refs.Resolve(ctx, c.Planned, object, s.Operator(), &operator)
	var err error
	if parent == nil {
		err = c.checkAccount(ctx, s, &operator)
	}
	return append(callout, verdictOf(err, parent)...)
}

// checkAccount follows the controller's applySpec.
func (c Checker) checkAccount(ctx context.Context, s *account.State, operator *v1beta1.NatsOperator) error {
	isNew := s.Status.PublicKey == ""
	if isNew || s.Object.GetGeneration() != s.Status.ObservedGeneration {
		if err := keys.NewStore(c.Planned, nil).CheckSupplied(ctx, keys.OwnerOf(s.Object)); err != nil {
			return err
		}
	}
	if isNew {
		s.Status.PublicKey = throwaway(nkeys.PrefixByteAccount).Public
		if err := c.admitAccount(ctx, s, operator); err != nil {
			return err
		}
	}

	imports := s.ResolveImports(c.exportersOf(ctx, s))
	unresolved := c.resolveCallout(ctx, s)
	wanted, err := s.Build(standInKeys(s.Status.PublicKey), imports.Allowed)
	if err != nil {
		return err
	}

	retained := c.checkStreams(ctx, s, wanted)
	limits, err := tenancy.Limits(ctx, c.Planned, s.Object, s.Operator())
	return cmp.Or(tenancy.Cap(wanted, limits), imports.Omitted, unresolved, retained, err)
}

func standInKeys(identity string) keys.Set {
	return keys.Set{Identity: keys.Key{Public: identity}, Signers: keys.Signers{throwaway(nkeys.PrefixByteAccount)}}
}

func (c Checker) admitAccount(ctx context.Context, s *account.State, operator *v1beta1.NatsOperator) error {
	siblings, err := refs.ListAccounts(ctx, c.Planned, refs.To(s.Operator()))
	if err != nil {
		return err
	}

	now := time.Now()
	queueLast(s.Object, now)
	for _, sibling := range siblings {
		queueLast(sibling.Object, now)
	}

	removals := operator.Status.DeletedAccounts
	admitErr := tenancy.AdmitAccount(ctx, c.Planned, s.Account, s.Status.PublicKey, siblings, removals)
	return cmp.Or(admitErr, s.CheckQuota(s.Status.PublicKey, siblings, removals))
}

// withKey gives a pending account a key. The account must not share its status.
func withKey(view refs.Account) refs.Account {
	if view.Status.PublicKey == "" && view.Object.GetGeneration() != view.Status.ObservedGeneration {
		view.Status.PublicKey = throwaway(nkeys.PrefixByteAccount).Public
	}
	return view
}

func (c Checker) exportersOf(ctx context.Context, s *account.State) account.Exporters {
	return account.Exporters{
		Now: time.Now(),
		Get: func(id refs.ID) (refs.Account, error) {
			object := refs.EmptyAccount(id.Kind)
			if err := refs.Resolve(ctx, c.Planned, s.Object, id, object); err != nil {
				return refs.Account{}, err
			}
			return withKey(refs.View(object)), refs.Authorize(ctx, c.Planned, object, refs.View(object).Operator())
		},
		IsManaged: func(key string) (bool, error) {
			holders, err := refs.ListAccounts(ctx, c.Planned, refs.WithKey(key))
			return len(holders) > 0, err
		},
	}
}

// resolveCallout returns a problem if spec.authCallout names something that will not exist.
func (c Checker) resolveCallout(ctx context.Context, s *account.State) error {
	if len(s.Spec.AuthCallout.Users) == 0 {
		return nil
	}

	var users v1beta1.NatsUserList
	if err := c.Planned.List(ctx, &users, refs.To(s.ID())); err != nil {
		return err
	}
	for i := range users.Items {
		status := &users.Items[i].Status
		status.PublicKey = cmp.Or(status.PublicKey, throwaway(nkeys.PrefixByteUser).Public)
	}

	err := s.ResolveCallout(users.Items, func() ([]refs.Account, error) {
		accounts, err := refs.ListAccounts(ctx, c.Planned, refs.To(s.Operator()))
		for i := range accounts {
			accounts[i] = withKey(accounts[i])
		}
		return accounts, err
	})
	if resource.ReasonOf(err) == v1beta1.ReasonInvalidJWT { // the xkey, which account.PreviewCallout reports
		return nil
	}
	return err
}

// checkStreams returns a problem if the account's new JetStream limits reject one of its streams or consumers.
func (c Checker) checkStreams(ctx context.Context, s *account.State, wanted *jwt.AccountClaims) error {
	if !s.WasPushed() {
		return nil
	}

	list := func(bool) ([]claims.Stream, error) { return c.Streams(ctx, s.ID()) }
	err := s.RetainJetStream(wanted, list, time.Now())
	if resource.ReasonOf(err) == v1beta1.ReasonObservationFailed { // the controller has other means to list them
		return errors.New("the new JetStream limits apply only if they admit every stream and consumer. " +
			resource.WaitOf(err).Cause)
	}
	return err
}

// Limits returns the limits that an account gets from its spec and its grants.
func (c Checker) Limits(ctx context.Context, object *v1beta1.NatsAccount) (jwt.OperatorLimits, error) {
	wanted, err := claims.Account(object.Name, object.Spec, standInKeys(throwaway(nkeys.PrefixByteAccount).Public), nil)
	if err != nil {
		return jwt.OperatorLimits{}, err
	}

	limits, err := tenancy.Limits(ctx, c.Planned, object, refs.View(object).Operator())
	_ = tenancy.Cap(wanted, limits) // the account's own preview reports that
	return wanted.Limits, err
}
