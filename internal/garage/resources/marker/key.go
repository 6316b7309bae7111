// Package marker encodes what Garage stores about the resource that manages a key or a bucket: its identity, and the
// records that must outlive its status. Only the Admin API can write a marker.
//
// See docs/adr/0038-ownership-survives-recreation.md.
package marker

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// Holder returns the start of the resource's UID, which tells its incarnations and copies apart.
func Holder(resource metav1.Object) string { return fmt.Sprintf("%.8s", resource.GetUID()) }

// A Key is the marker at the end of a key's name. The operator always appends it, so spec.name cannot imitate it.
type Key struct {
	Identity owner.Identity
	Holder   string
	// Cluster is the holder's Kubernetes cluster.
	Cluster owner.Cluster
	// Local is true if the key was issued through a Garage cluster that only this installation runs.
	Local bool
	// Retained is true if the key stays valid without its GarageKey. Imported is true if the user chose its credentials.
	Retained, Imported bool
	// CreateBucket and Grants are the access that the GarageKey has declared, and must revoke.
	CreateBucket bool
	Grants       Grants
	// Checked is the Unix time, in milliseconds, up to which the recorded revocations have been applied, or 0.
	Checked int64
	// Revision is the rotation that created the key, and Previous is the ID of the key that it replaces.
	Revision, Previous string
	// Disabled is true if the operator expired the key because it had no GarageKey. Expiration is the expiry before
	// that, or zero.
	Disabled   bool
	Expiration time.Time
}

// IsZero reports whether the key has no marker. Every marker has a holder.
func (k Key) IsZero() bool { return k.Holder == "" }

const keyPrefix = " [holdfast "

// Name returns the name in Garage of a key with the given label.
func (k Key) Name(label string) string {
	var fields []string
	for name, isSet := range k.flags() {
		if *isSet {
			fields = append(fields, name)
		}
	}

	values := map[string]string{
		"grants":   string(k.Grants),
		"revision": url.QueryEscape(k.Revision),
		"previous": k.Previous,
		"cluster":  string(k.Cluster),
	}
	if !k.Expiration.IsZero() {
		values["expiry"] = strconv.FormatInt(k.Expiration.Unix(), 10)
	}

	if k.Checked != 0 {
		values["checked"] = strconv.FormatInt(k.Checked, 10)
	}

	for name, value := range values {
		if value != "" { // with a space, a value from a status could add a field or a whole marker
			fields = append(fields, name+"="+strings.Join(strings.Fields(value), "_"))
		}
	}

	slices.Sort(fields)
	fields = append([]string{k.Identity.String(), k.Holder}, fields...)
	return label + keyPrefix + strings.Join(fields, " ") + "]"
}

func (k *Key) flags() map[string]*bool {
	return map[string]*bool{
		"local":         &k.Local,
		"retained":      &k.Retained,
		"imported":      &k.Imported,
		"create-bucket": &k.CreateBucket,
		"disabled":      &k.Disabled,
	}
}

// SplitKey returns the label and the marker in a key's name. The marker is zero if the name has none.
func SplitKey(name string) (label string, marked Key) {
	start := strings.LastIndex(name, keyPrefix)
	if start < 0 || !strings.HasSuffix(name, "]") {
		return name, Key{}
	}

	fields := strings.Fields(name[start+len(keyPrefix) : len(name)-1])
	if len(fields) < 2 {
		return name, Key{} // a marker starts with the identity and the holder
	}

	identity, valid := owner.Parse(fields[0])
	if !valid {
		return name, Key{}
	}

	marked.Identity = identity
	marked.Holder = fields[1]
	values := map[string]string{}
	for _, field := range fields[2:] {
		name, value, _ := strings.Cut(field, "=")
		values[name] = value
	}

	for name, isSet := range marked.flags() {
		_, *isSet = values[name]
	}

	marked.Grants = Grants(values["grants"])
	marked.Previous = values["previous"]
	marked.Cluster = owner.ParseCluster(values["cluster"])
	marked.Checked, _ = strconv.ParseInt(values["checked"], 10, 64)
	marked.Revision, _ = url.QueryUnescape(values["revision"])
	if seconds, err := strconv.ParseInt(values["expiry"], 10, 64); err == nil {
		marked.Expiration = time.Unix(seconds, 0).UTC()
	}
	return name[:start], marked
}

// OfKey returns the key's marker, which is zero if it has none.
func OfKey(key adminapi.Key) Key {
	_, marked := SplitKey(key.Name)
	return marked
}

// Current returns the ID of the key that a GarageKey without a status reclaims, given the keys with its identity, or
// "". It is never a key that a rotation replaced. Among the others, it is the preferred one, or else the newest.
func Current(keys []adminapi.Key, preferred string) string {
	var current adminapi.Key
	for _, key := range keys {
		isReplaced := slices.ContainsFunc(keys, func(other adminapi.Key) bool { return OfKey(other).Previous == key.ID })
		if isReplaced {
			continue
		}
		if key.ID == preferred {
			return key.ID
		}
		if !key.Created.Before(current.Created) {
			current = key
		}
	}
	return current.ID
}

// Grants is a short form of a key's journal, such as "1a2b3c4d:rw,5e6f7a8b:r:alias". Each entry has the start of a
// bucket's ID, the permissions, and the local aliases. A journal that is too long for a name becomes one entry for all
// buckets, such as "*:rw:*", which errs on the side of revoking.
type Grants string

const (
	// maxGrants is the length in bytes above which Grants become a summary.
	maxGrants = 512
	wildcard  = "*"
)

// GrantsOf returns the short form of a journal.
func GrantsOf(journal []v1beta1.BucketAccess) Grants {
	var entries, anyAlias []string
	var union v1beta1.Permissions
	for _, entry := range journal {
		entries = append(entries, encodeGrant(fmt.Sprintf("%.8s", entry.BucketID), entry.Permissions, entry.LocalAliases))
		union = v1beta1.Permissions{
			Read:  union.Read || entry.Read,
			Write: union.Write || entry.Write,
			Owner: union.Owner || entry.Owner,
		}
		if len(entry.LocalAliases) > 0 {
			anyAlias = []string{wildcard}
		}
	}
	if text := strings.Join(entries, ","); len(text) <= maxGrants {
		return Grants(text)
	}
	return Grants(encodeGrant(wildcard, union, anyAlias))
}

// IsSummary reports whether the grants are the one entry for all buckets.
func (g Grants) IsSummary() bool { return strings.HasPrefix(string(g), wildcard) }

func encodeGrant(bucket string, p v1beta1.Permissions, aliases []string) string {
	letters := ""
	if p.Read {
		letters += "r"
	}
	if p.Write {
		letters += "w"
	}
	if p.Owner {
		letters += "o"
	}
	return strings.Join(append([]string{bucket, letters}, aliases...), ":")
}

// Journal returns the part of the key's access that the grants describe. The entry for all buckets does not cover
// those without a global alias, which the key has created itself.
func (g Grants) Journal(key adminapi.Key) (journal []v1beta1.BucketAccess) {
	for entry := range strings.SplitSeq(string(g), ",") {
		parts := strings.Split(entry, ":")
		if len(parts) < 2 {
			continue
		}

		idPrefix := parts[0]
		letters := parts[1]
		aliases := parts[2:]
		for _, bucket := range key.Buckets {
			created := len(bucket.GlobalAliases) == 0 && len(bucket.LocalAliases) > 0
			if strings.HasPrefix(bucket.ID, idPrefix) || (idPrefix == wildcard && !created) {
				journal = append(journal, intersect(bucket, letters, aliases))
			}
		}
	}
	return journal
}

func intersect(bucket adminapi.KeyBucket, letters string, aliases []string) v1beta1.BucketAccess {
	return v1beta1.BucketAccess{
		BucketID: bucket.ID,
		Permissions: v1beta1.Permissions{
			Read:  bucket.Permissions.Read && strings.Contains(letters, "r"),
			Write: bucket.Permissions.Write && strings.Contains(letters, "w"),
			Owner: bucket.Permissions.Owner && strings.Contains(letters, "o"),
		},
		LocalAliases: slices.DeleteFunc(slices.Clone(bucket.LocalAliases), func(alias string) bool {
			return !slices.Contains(aliases, alias) && !slices.Contains(aliases, wildcard)
		}),
	}
}
