package claims

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/nats-io/jwt/v2"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	kitresource "github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
)

const (
	streamStepdown   = "$JS.API.STREAM.LEADER.STEPDOWN.*"
	consumerStepdown = "$JS.API.CONSUMER.LEADER.STEPDOWN.*.*"
)

// Account returns the validated claims of an account, without revocations and expiry.
func Account(name string, spec v1beta1.NatsAccountSpec, set keys.Set, imports jwt.Imports) (*jwt.AccountClaims, error) {
	roles, err := buildRoles(spec.Roles)
	if err != nil {
		return nil, err
	}

	claims := jwt.NewAccountClaims(set.Identity.Public)
	claims.Name = name
	claims.Imports = imports
	claims.Tags.Add(managedTag)
	claims.SigningKeys = roles.signingKeys(set.Signers)
	if spec.Limits != nil {
		setLimits(&claims.Limits, *spec.Limits)
	}

	claims.Mappings, err = Mappings(spec.Mappings)
	if err != nil {
		return nil, kitresource.Stalled(v1beta1.ReasonInvalidJWT, "The account %v.", err).
			With(wait.EditSpec("Correct spec.mappings"))
	}

	names := sets.New[string]()
	for _, export := range spec.Exports {
		for _, expanded := range expand(export) {
			if names.Has(expanded.Name) {
				return nil, kitresource.Stalled(v1beta1.ReasonInvalidJWT, "The export name %s is not unique.", expanded.Name).
					With(wait.EditSpec("Correct the spec"))
			}
			names.Insert(expanded.Name)
			claims.Exports.Add(expanded)
		}
	}

	if Size(claims) > maxSize {
		return nil, kitresource.Stalled(v1beta1.ReasonInvalidJWT, "The JWT would be too large.").
			With(wait.EditSpec("Remove exports, imports, mappings or roles"))
	}
	return claims, Validate(claims)
}

// Disabled returns claims that let servers load an account's streams, but allow no connections, imports or exports.
// They do not expire, and keep the marker, JetStream limits and revocations of previous, which may be nil.
func Disabled(publicKey string, previous *jwt.AccountClaims) *jwt.AccountClaims {
	claims := jwt.NewAccountClaims(publicKey)
	claims.Tags.Add(managedTag)
	claims.Limits.Conn = 0
	claims.Limits.LeafNodeConn = 0
	if previous != nil {
		claims.Name = previous.Name
		claims.Revocations = previous.Revocations
		MarkerOf(previous).Set(claims)
		CopyJetStreamLimits(claims, previous)
	}

	if !claims.Limits.IsJSEnabled() {
		claims.Limits.JetStreamLimits = jetStreamLimits(v1beta1.JetStreamLimits{})
		claims.Limits.JetStreamTieredLimits = nil
	}
	return claims
}

// CopyJetStreamLimits replaces the JetStream limits of to, including the tiers.
func CopyJetStreamLimits(to, from *jwt.AccountClaims) {
	to.Limits.JetStreamLimits = from.Limits.JetStreamLimits
	to.Limits.JetStreamTieredLimits = from.Limits.JetStreamTieredLimits
}

// DecodeAccount returns the claims in token, or nil unless it is a JWT of the given account.
func DecodeAccount(token, publicKey string) *jwt.AccountClaims {
	claims, err := jwt.DecodeAccountClaims(token)
	if err != nil || claims.Subject != publicKey {
		return nil
	}
	return claims
}

// RenewalTime returns the midpoint of the lifetime of a JWT that expires.
func RenewalTime(claims jwt.ClaimsData) time.Time {
	return time.Unix((claims.IssuedAt+claims.Expires)/2, 0)
}

// NeedsRenewal reports whether half of the JWT's lifetime has passed, or its lifetime differs from ttl.
func NeedsRenewal(claims jwt.ClaimsData, ttl time.Duration, now time.Time) bool {
	if ttl == 0 || claims.Expires == 0 {
		return ttl != 0 || claims.Expires != 0
	}
	// The library reads the clock again for the time of issue, so the lifetime can be off by a second.
	lifetime := time.Duration(claims.Expires-claims.IssuedAt) * time.Second
	return (lifetime-ttl).Abs() > time.Second || !now.Before(RenewalTime(claims))
}

func setLimits(limits *jwt.OperatorLimits, spec v1beta1.AccountLimits) {
	limits.Conn = int32Limit(ptr.Deref(spec.Connections, jwt.NoLimit))
	limits.LeafNodeConn = int32Limit(ptr.Deref(spec.LeafNodes, jwt.NoLimit))
	limits.Subs = int32Limit(ptr.Deref(spec.Subscriptions, jwt.NoLimit))
	limits.Payload = int32Limit(byteLimit(spec.Payload))
	if spec.JetStream == nil {
		return
	}

	if len(spec.JetStream.Tiers) == 0 {
		limits.JetStreamLimits = jetStreamLimits(spec.JetStream.JetStreamLimits)
	}

	for _, tier := range spec.JetStream.Tiers {
		limits.JetStreamTieredLimits[string(tier.Name)] = jetStreamLimits(tier.JetStreamLimits)
	}
}

func jetStreamLimits(spec v1beta1.JetStreamLimits) jwt.JetStreamLimits {
	return jwt.JetStreamLimits{
		MemoryStorage:        byteLimit(spec.MemoryStorage),
		DiskStorage:          byteLimit(spec.DiskStorage),
		Streams:              ptr.Deref(spec.Streams, jwt.NoLimit),
		Consumer:             ptr.Deref(spec.Consumers, jwt.NoLimit),
		MaxAckPending:        ptr.Deref(spec.MaxAckPending, jwt.NoLimit),
		MemoryMaxStreamBytes: byteLimit(spec.MemoryMaxStreamBytes),
		DiskMaxStreamBytes:   byteLimit(spec.DiskMaxStreamBytes),
		MaxBytesRequired:     ptr.Deref(spec.MaxBytesRequired, false),
	}
}

// int32Limit caps a limit that nats-server stores in 32 bits.
func int32Limit(limit int64) int64 { return min(limit, math.MaxInt32) }

// byteLimit returns a size in bytes, or jwt.NoLimit if it is unset, negative or too large.
func byteLimit(quantity *resource.Quantity) int64 {
	if quantity == nil || quantity.Sign() < 0 || quantity.CmpInt64(math.MaxInt64) >= 0 {
		return jwt.NoLimit
	}
	return quantity.Value()
}

// expand returns the exports that an entry of spec.exports stands for. A preset has several.
func expand(spec v1beta1.Export) jwt.Exports {
	if spec.Preset == v1beta1.ExportPresetJetStreamStepdown {
		return stepdownExports()
	}

	export := &jwt.Export{
		Name:     spec.Name,
		Subject:  jwt.Subject(spec.Subject),
		Type:     exportType(spec),
		TokenReq: spec.Access == v1beta1.AccessPrivate,
	}

	if export.IsService() {
		export.ResponseType = cmp.Or(jwt.ResponseType(spec.ResponseType), jwt.ResponseTypeSingleton)
	}
	return jwt.Exports{export}
}

func exportType(spec v1beta1.Export) jwt.ExportType {
	if spec.Type == v1beta1.ExportService {
		return jwt.Service
	}
	return jwt.Stream
}

func stepdownExports() jwt.Exports {
	return jwt.Exports{
		{Name: "jetstream-stepdown-stream", Subject: streamStepdown, Type: jwt.Service},
		{Name: "jetstream-stepdown-consumer", Subject: consumerStepdown, Type: jwt.Service},
	}
}

// StepdownImports returns the system account's imports of one account's jetstream-stepdown exports.
func StepdownImports(account string) jwt.Imports {
	var imports jwt.Imports
	for _, export := range stepdownExports() {
		imports.Add(&jwt.Import{
			Name:         export.Name,
			Account:      account,
			Subject:      export.Subject,
			Type:         export.Type,
			LocalSubject: jwt.RenamingSubject("acc." + account + "." + string(export.Subject)),
		})
	}
	return imports
}

// Import returns an import of export from the account exporter, without an activation token.
func Import(name, exporter string, export v1beta1.Export, localSubject string) *jwt.Import {
	return &jwt.Import{
		Name:         name,
		Account:      exporter,
		Subject:      jwt.Subject(export.Subject),
		Type:         exportType(export),
		LocalSubject: jwt.RenamingSubject(localSubject),
	}
}

// Activation returns the claims of the token that allows the account importer to use a private export.
func Activation(importer string, imported *jwt.Import) *jwt.ActivationClaims {
	claims := jwt.NewActivationClaims(importer)
	claims.IssuerAccount = imported.Account
	claims.ImportSubject = imported.Subject
	claims.ImportType = imported.Type
	return claims
}

// Retain returns the last valid claims without the imports that are no longer allowed. If there are signers, they
// replace the signing keys, so that a mistake elsewhere in the spec does not keep a removed key valid.
func Retain(current *jwt.AccountClaims, allowed jwt.Imports, signers keys.Signers) *jwt.AccountClaims {
	retained := *current
	retained.Imports = RetainImports(current.Imports, allowed)
	if len(signers) > 0 {
		retained.SigningKeys = RolesOf(current).signingKeys(signers)
	}
	return &retained
}

// WithoutRemovedRoles returns the claims without the keys of the roles that are no longer in the spec.
func WithoutRemovedRoles(account *jwt.AccountClaims, specs []v1beta1.Role) *jwt.AccountClaims {
	reduced := *account
	reduced.SigningKeys = maps.Clone(account.SigningKeys)
	maps.DeleteFunc(reduced.SigningKeys, func(_ string, scope jwt.Scope) bool {
		role, ok := scope.(*jwt.UserScope)
		return ok && !slices.ContainsFunc(specs, func(spec v1beta1.Role) bool { return string(spec.Name) == role.Role })
	})
	return &reduced
}

// ImportStatuses describes imports for the status of a NatsAccount.
func ImportStatuses(imports jwt.Imports) []v1beta1.ImportStatus {
	var statuses []v1beta1.ImportStatus
	for _, imported := range imports {
		entry := v1beta1.ImportStatus{
			Export:       imported.Name,
			Subject:      string(imported.Subject),
			Type:         v1beta1.ExportStream,
			LocalSubject: cmp.Or(string(imported.LocalSubject), string(imported.Subject)),
		}

		if imported.IsService() {
			entry.Type = v1beta1.ExportService
		}
		if imported.Token != "" {
			entry.Activation = v1beta1.ActivationSigned
		}
		statuses = append(statuses, entry)
	}
	return statuses
}

// ValidateImport returns an error if nats-server would reject the import in the account importer.
func ValidateImport(importer string, imported *jwt.Import) error {
	var results jwt.ValidationResults
	imported.Validate(importer, &results)
	return cmp.Or(results.Errors()...)
}
