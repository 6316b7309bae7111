package marker

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strconv"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// The settings that a GarageBucket can manage, as in status.managedSettings.
const (
	SettingCORS      = "cors"
	SettingLifecycle = "lifecycle"
	SettingQuotas    = "quotas"
	SettingWebsite   = "website"
)

// settings are the bits of a marker's last digit, which has room for no more.
var settings = []string{SettingLifecycle, SettingQuotas, SettingWebsite, SettingCORS}

// A Bucket is a bucket's marker, which is a local alias of a marker key. An alias has at most 63 characters, so the
// names in it are digests. Buckets are comparable with ==.
type Bucket struct {
	// Identity is an owner.Identity.Digest.
	Identity, Holder string
	// Cluster is the holder's Kubernetes cluster.
	Cluster owner.Cluster
	// Serial orders the markers of a bucket, which has two while one replaces the other. It also makes each alias
	// unique, because CreateBucket refuses a local alias that was ever used.
	Serial int64

	installation, namespace, alias string
	settings                       int64
}

// NewBucket returns the marker of a resource that manages the given global alias and settings.
func NewBucket(identity owner.Identity, holder, alias string, managed []string) Bucket {
	marked := Bucket{
		installation: short(identity.ID.String()),
		Identity:     identity.Digest(),
		Holder:       holder,
		alias:        short(alias),
		namespace:    namespaceDigest(identity),
	}

	for i, setting := range settings {
		if slices.Contains(managed, setting) {
			marked.settings |= 1 << i
		}
	}
	return marked
}

// IsZero reports whether the bucket has no marker. Every marker has a holder.
func (b Bucket) IsZero() bool { return b.Holder == "" }

// short returns a digest of six hexadecimal digits.
func short(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:3])
}

func namespaceDigest(identity owner.Identity) string {
	return owner.Identity{ID: identity.ID, Namespace: identity.Namespace}.Digest()[:10]
}

// String returns the local alias: 80 hexadecimal digits, written as 62 digits in base 36.
func (b Bucket) String() string {
	var packed big.Int
	packed.SetString(fmt.Sprintf("%06s%032s%08s%06s%09x%x%08s%010s",
		b.installation, b.Identity, b.Holder, b.alias, b.Serial, b.settings, b.Cluster, b.namespace), 16)
	return fmt.Sprintf("%062s", packed.Text(36))
}

// aliasLength is the length of the result of Bucket.String.
const aliasLength = 62

// bucketPattern splits the hexadecimal digits into the fields of Bucket.String. A cluster of zeros stays empty.
var bucketPattern = regexp.MustCompile(`^(\w{6})(\w{32})(\w{8})(\w{6})(\w{9})(\w)(?:0{8}|(\w{8}))(\w{10})$`)

// parseBucket returns the zero value if the alias is not a marker.
func parseBucket(alias string) Bucket {
	if len(alias) != aliasLength {
		return Bucket{}
	}

	packed, valid := new(big.Int).SetString(alias, 36)
	if !valid {
		return Bucket{}
	}

	parts := bucketPattern.FindStringSubmatch(fmt.Sprintf("%080x", packed))
	if parts == nil {
		return Bucket{}
	}

	marked := Bucket{
		installation: parts[1],
		Identity:     parts[2],
		Holder:       parts[3],
		alias:        parts[4],
		Cluster:      owner.Cluster(parts[7]),
		namespace:    parts[8],
	}

	marked.Serial, _ = strconv.ParseInt(parts[5], 16, 64) // both have only digits
	marked.settings, _ = strconv.ParseInt(parts[6], 16, 64)
	return marked
}

// OfBucket returns the bucket's latest marker, which is zero if it has none.
func OfBucket(bucket adminapi.Bucket) (latest Bucket) {
	for _, alias := range bucket.Markers {
		marked := parseBucket(alias.Local)
		if marked.Serial > latest.Serial || (marked.Serial == latest.Serial && marked.Holder > latest.Holder) {
			latest = marked
		}
	}
	return latest
}

// Listed returns the markers of the bucket with the given ID, and whether the list has that bucket.
func Listed(buckets []adminapi.Bucket, id string) (markers []adminapi.Alias, found bool) {
	bucket, found := lists.Lookup(buckets, func(bucket adminapi.Bucket) bool { return bucket.ID == id })
	return bucket.Markers, found
}

// IsFrom reports whether the installation with the given owner ID wrote the marker.
func (b Bucket) IsFrom(id owner.ID) bool { return b.installation == short(id.String()) }

// CountBuckets returns the number of buckets from the installation and the namespace of the identity.
func CountBuckets(buckets []adminapi.Bucket, identity owner.Identity) int {
	namespace := namespaceDigest(identity)
	return lists.Count(buckets, func(bucket adminapi.Bucket) bool { return OfBucket(bucket).namespace == namespace })
}

// Names reports whether this incarnation of a GarageBucket is the holder. Its status proves nothing.
func (b Bucket) Names(id owner.ID, bucket *v1beta1.GarageBucket) bool {
	return b.Holder == Holder(bucket) && b.Identity == id.Of(v1beta1.KindGarageBucket, bucket).Digest()
}

// Settings returns the settings that the resource manages, sorted.
func (b Bucket) Settings() (managed []string) {
	for i, setting := range settings {
		if b.settings&(1<<i) != 0 {
			managed = append(managed, setting)
		}
	}
	slices.Sort(managed)
	return managed
}

// Aliases returns those of the bucket's global aliases that the resource manages.
func (b Bucket) Aliases(bucket adminapi.Bucket) []string {
	return lists.Filter(bucket.GlobalAliases, func(alias string) bool { return short(alias) == b.alias })
}

// FindBucket returns the ID of the bucket that carries the identity, or "". If the resource has retained several, it is
// the one with the given global alias, or else the one that was marked last.
func FindBucket(buckets []adminapi.Bucket, identity owner.Identity, alias string) (id string) {
	digest := identity.Digest()
	serial := int64(0)
	for _, bucket := range buckets {
		marked := OfBucket(bucket)
		if marked.Identity != digest {
			continue
		}
		if slices.Contains(bucket.GlobalAliases, alias) {
			return bucket.ID
		}
		if marked.Serial > serial {
			id = bucket.ID
			serial = marked.Serial
		}
	}
	return id
}
