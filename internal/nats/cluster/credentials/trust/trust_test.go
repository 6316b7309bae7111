package trust

import (
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
)

var now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// validInput returns a valid, permitted trust.
func validInput(operator *testjwt.Operator) Input {
	trust := &natsv1beta1.NatsOperatorTrust{
		Spec: natsv1beta1.NatsOperatorTrustSpec{OperatorJWT: operator.JWT, SystemAccountJWT: operator.System.JWT},
	}
	in := Input{
		Name: "apps/main", Version: "2.15.3", Refusal: fact.Known(""), Trust: fact.Known(trust),
		Running: map[string]string{"demo-0": operator.System.Key, "demo-1": operator.System.Key},
	}
	in.decode(trust)
	return in
}

func TestDecide(t *testing.T) {
	operator := testjwt.NewOperator("main")
	other := testjwt.NewOperator("other")
	signer, err := nkeys.CreateOperator()
	if err != nil {
		t.Fatal(err)
	}
	operatorClaims := func(change func(*jwt.OperatorClaims)) func(*Input) {
		return func(in *Input) { change(in.Operator.Claims) }
	}
	accountClaims := func(change func(*jwt.AccountClaims)) func(*Input) {
		return func(in *Input) { change(in.SystemAccount.Claims) }
	}

	ofTrust := func(spec natsv1beta1.NatsOperatorTrustSpec, status natsv1beta1.NatsOperatorTrustStatus) func(*Input) {
		return func(in *Input) {
			trust := &natsv1beta1.NatsOperatorTrust{Spec: spec, Status: status}
			in.Trust = fact.Known(trust)
			in.Operator = Claims[jwt.OperatorClaims]{}
			in.SystemAccount = Claims[jwt.AccountClaims]{}
			in.decode(trust)
		}
	}

	reference := natsv1beta1.NatsOperatorTrustSpec{OperatorRef: natsv1beta1.ObjectReference{Name: "main"}}
	for name, tc := range map[string]struct {
		change func(*Input)
		// reason and wantText are empty if the trust is usable.
		reason, wantText string
	}{
		"valid": {},
		"a reference that is signed": {change: ofTrust(reference, natsv1beta1.NatsOperatorTrustStatus{
			OperatorJWT: operator.JWT, SystemAccountJWT: operator.System.JWT,
		})},
		"reference with only the operator JWT": {
			change: ofTrust(reference, natsv1beta1.NatsOperatorTrustStatus{OperatorJWT: operator.JWT}),
			reason: v1beta1.ReasonReferenceNotReady, wantText: "waits for NatsOperator main",
		},
		"reference with only the account JWT": {
			change: ofTrust(reference, natsv1beta1.NatsOperatorTrustStatus{SystemAccountJWT: operator.System.JWT}),
			reason: v1beta1.ReasonReferenceNotReady, wantText: "waits for NatsOperator main",
		},
		"JWTs in the spec take precedence over status": {change: ofTrust(
			natsv1beta1.NatsOperatorTrustSpec{OperatorJWT: operator.JWT, SystemAccountJWT: operator.System.JWT},
			natsv1beta1.NatsOperatorTrustStatus{OperatorJWT: other.JWT, SystemAccountJWT: other.System.JWT})},

		"not admitted": {
			change: func(in *Input) { in.Refusal = fact.Known("no grant") },
			reason: v1beta1.ReasonReferenceNotPermitted, wantText: "no grant",
		},
		"grants unreadable": {change: func(in *Input) { in.Refusal = fact.Unknown[string]("no list") },
			reason: v1beta1.ReasonReferenceNotReady, wantText: "no list"},
		"not found": {change: func(in *Input) { in.Trust = fact.Known[*natsv1beta1.NatsOperatorTrust](nil) },
			reason: v1beta1.ReasonReferenceNotFound, wantText: "apps/main does not exist"},
		"trust unreadable": {change: func(in *Input) { in.Trust = fact.Unknown[*natsv1beta1.NatsOperatorTrust]("no answer") },
			reason: v1beta1.ReasonReferenceNotReady, wantText: "no answer"},

		"no operator JWT": {
			change: ofTrust(natsv1beta1.NatsOperatorTrustSpec{
				OperatorJWT: "x", SystemAccountJWT: operator.System.JWT,
			}, natsv1beta1.NatsOperatorTrustStatus{}),
			reason: v1beta1.ReasonInvalidReference, wantText: "its operatorJWT cannot be read",
		},
		"account JWT used as operator JWT": {
			change: ofTrust(natsv1beta1.NatsOperatorTrustSpec{
				OperatorJWT: operator.System.JWT, SystemAccountJWT: operator.System.JWT,
			}, natsv1beta1.NatsOperatorTrustStatus{}),
			reason: v1beta1.ReasonInvalidReference, wantText: "its operatorJWT cannot be read",
		},
		"operator JWT used as account JWT": {
			change: ofTrust(natsv1beta1.NatsOperatorTrustSpec{
				OperatorJWT: operator.JWT, SystemAccountJWT: operator.JWT,
			}, natsv1beta1.NatsOperatorTrustStatus{}),
			reason: v1beta1.ReasonInvalidReference, wantText: "its systemAccountJWT cannot be read",
		},
		"a system account of another operator": {
			change: ofTrust(natsv1beta1.NatsOperatorTrustSpec{
				OperatorJWT: operator.JWT, SystemAccountJWT: other.System.JWT,
			}, natsv1beta1.NatsOperatorTrustStatus{}),
			reason: v1beta1.ReasonInvalidReference, wantText: "its systemAccountJWT is not signed by the operator",
		},
		"system account does not match the operator JWT": {
			change: ofTrust(natsv1beta1.NatsOperatorTrustSpec{
				OperatorJWT: operator.JWT, SystemAccountJWT: operator.Account("orders", nil).JWT,
			}, natsv1beta1.NatsOperatorTrustStatus{}),
			reason: v1beta1.ReasonInvalidReference, wantText: "its operatorJWT names system account " + operator.System.Key,
		},
		"a system account with invalid claims": {
			change: accountClaims(func(c *jwt.AccountClaims) { c.Imports.Add(&jwt.Import{}) }),
			reason: v1beta1.ReasonInvalidReference, wantText: "its systemAccountJWT is invalid",
		},
		"an operator that names no system account": {
			change: operatorClaims(func(c *jwt.OperatorClaims) { c.SystemAccount = "" }),
		},
		"operator JWT signed by another operator": {
			change: operatorClaims(func(c *jwt.OperatorClaims) { c.Issuer = other.Key }),
			reason: v1beta1.ReasonInvalidReference, wantText: "its operatorJWT is not signed by the operator",
		},
		"operator JWT signed by a signing key": {
			change: func(in *Input) {
				key, _ := signer.PublicKey()
				in.Operator.Claims.SigningKeys = jwt.StringList{key}
				in.Operator.Claims.Issuer = key
				in.SystemAccount.Claims.Issuer = key
			},
		},
		"strict signing keys, account signed by the identity key": {
			change: operatorClaims(func(c *jwt.OperatorClaims) { c.StrictSigningKeyUsage = true }),
			reason: v1beta1.ReasonInvalidReference, wantText: "requires signing keys",
		},

		"an operator that expires later": {
			change: operatorClaims(func(c *jwt.OperatorClaims) { c.Expires = now.Unix() + 1 }),
		},
		"an operator that expires now": {change: operatorClaims(func(c *jwt.OperatorClaims) { c.Expires = now.Unix() }),
			reason: v1beta1.ReasonInvalidReference, wantText: "its operatorJWT has expired"},
		"an account that expires later": {change: accountClaims(func(c *jwt.AccountClaims) { c.Expires = now.Unix() + 1 })},
		"an account that expires now": {change: accountClaims(func(c *jwt.AccountClaims) { c.Expires = now.Unix() }),
			reason: v1beta1.ReasonInvalidReference, wantText: "its systemAccountJWT has expired"},

		"minimum version met": {change: operatorClaims(func(c *jwt.OperatorClaims) { c.AssertServerVersion = "2.15.3" })},
		"below the minimum version": {
			change: operatorClaims(func(c *jwt.OperatorClaims) { c.AssertServerVersion = "2.15.4" }),
			reason: v1beta1.ReasonInvalidReference, wantText: "requires nats-server 2.15.4 or newer",
		},
		"invalid minimum version": {change: operatorClaims(func(c *jwt.OperatorClaims) { c.AssertServerVersion = "new" }),
			reason: v1beta1.ReasonInvalidReference, wantText: "requires nats-server new or newer"},

		"servers with another system account": {
			change: func(in *Input) { in.Running = map[string]string{"demo-1": "AOTHER", "demo-0": operator.System.Key} },
			reason: v1beta1.ReasonInvalidSpec, wantText: "has a different system account than demo-1, ",
		},
		"no servers yet": {change: func(in *Input) { in.Running = nil }},
	} {
		t.Run(name, func(t *testing.T) {
			in := validInput(operator)
			if tc.change != nil {
				tc.change(&in)
			}

			plan := Decide(in, now)
			if plan.Wait.Gate.Reason != tc.reason || !strings.Contains(plan.Wait.Cause, tc.wantText) {
				t.Errorf("%s: %q; want %s: %q", plan.Wait.Gate.Reason, plan.Wait.Cause, tc.reason, tc.wantText)
			}
			if (plan.Trust == nil) != (tc.reason != "") {
				t.Errorf("trust %+v with reason %q", plan.Trust, plan.Wait.Gate.Reason)
			}
			if plan.Trust != nil {
				if plan.Trust.SystemAccount != operator.System.Key {
					t.Errorf("SystemAccount = %q, want %q", plan.Trust.SystemAccount, operator.System.Key)
				}
				if plan.Trust.OperatorJWT != operator.JWT {
					t.Errorf("OperatorJWT = %q, want %q", plan.Trust.OperatorJWT, operator.JWT)
				}
				if plan.Trust.SystemAccountJWT != operator.System.JWT {
					t.Errorf("SystemAccountJWT = %q, want %q", plan.Trust.SystemAccountJWT, operator.System.JWT)
				}
			}
		})
	}
}

func TestOperatorJWTChangesOnlyWithItsClaims(t *testing.T) {
	key, err := nkeys.CreateOperator()
	if err != nil {
		t.Fatal(err)
	}
	public, _ := key.PublicKey()
	running, err := jwt.NewOperatorClaims(public).Encode(key)
	if err != nil {
		t.Fatal(err)
	}
	in := Input{RunningOperators: []string{running}, Operator: Claims[jwt.OperatorClaims]{Token: running}}
	in.Operator.read(jwt.DecodeOperatorClaims)
	in.Operator.Token = "new"
	in.Operator.Claims.ID = "other"

	in.Operator.Claims.IssuedAt = 1
	if in.operatorJWT() != running {
		t.Error("a JWT that was only signed again replaces the running one")
	}

	in.Operator.Claims.SigningKeys.Add(public)
	if in.operatorJWT() != "new" {
		t.Error("a JWT with another signing key is not used")
	}
}
