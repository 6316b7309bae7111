// Package keyplan decides which Garage keys a Job uses, and what each may access. It does no I/O.
//
// Garage never removes a key from the record of a bucket, which it decodes for every S3 request. The backups of one
// schedule therefore reuse their keys, which are expired between Jobs.
package keyplan

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

const (
	// Lifetime is the age from which no further Job gets a key.
	Lifetime = 30 * 24 * time.Hour
	// abandonedAfter leaves a day to a Job that took a key at the end of its Lifetime, and is still being prepared.
	abandonedAfter = Lifetime + 24*time.Hour
	// BucketsPerKey bounds the record of a key. Garage decodes it for each request with the key and for each of its
	// buckets in a reply, and rewrites it once for each bucket when it deletes the key.
	BucketsPerKey = 200
	// MaxTenantKeys bounds the keys that the schedules of one tenant leave in a cluster, whose list of keys all share.
	MaxTenantKeys = 64
)

// The starts of the name of a Job's key, before and after it has become a record.
const (
	jobPrefix    = "Holdfast backup Job "
	recordPrefix = "Holdfast unfinished restore "
)

const schedulePrefix = "Holdfast backup schedule "

// ScheduleLabel returns the start of the names of a schedule's keys.
func ScheduleLabel(namespace, name string) string {
	return schedulePrefix + namespace + "/" + name
}

// ScheduleOf returns the schedule whose key has the name, and false for any other key.
func ScheduleOf(keyName string) (namespace, name string, isOfSchedule bool) {
	schedule, isOfSchedule := strings.CutPrefix(LabelOf(adminapi.Key{Name: keyName}), schedulePrefix)
	namespace, name, _ = strings.Cut(schedule, "/")
	return namespace, name, isOfSchedule
}

// JobLabel returns the start of the names of the keys that only one Job uses.
func JobLabel(namespace, name string) string { return jobPrefix + namespace + "/" + name }

// Name returns the name of the keys that the object with the UID has for one source. It cannot be that of a GarageKey's
// key, which ends with a marker.
func Name(label, uid, source string) string {
	return fmt.Sprintf("%s %.8x", label, sha256.Sum256([]byte(uid+" "+source)))
}

var namePattern = regexp.MustCompile(`^(Holdfast backup (?:schedule|Job) \S+/\S+) [0-9a-f]{16}$`)

// LabelOf returns the label in a key's name, or "" if that is no result of Name.
func LabelOf(key adminapi.Key) string {
	if match := namePattern.FindStringSubmatch(key.Name); match != nil {
		return match[1]
	}
	return ""
}

// RecordName returns the name under which a Job's key records its buckets as unfinished. It returns any other name
// unchanged.
func RecordName(name string) string {
	if rest, isOfJob := strings.CutPrefix(name, jobPrefix); isOfJob {
		return recordPrefix + rest
	}
	return name
}

// RecordedBy returns the label of the Job whose record has the name, or "" if that is no name of a record.
func RecordedBy(name string) string {
	if rest, isRecord := strings.CutPrefix(name, recordPrefix); isRecord {
		return LabelOf(adminapi.Key{Name: jobPrefix + rest})
	}
	return ""
}

// A Verdict is what the preparation of a Job does with an existing key.
type Verdict string

// The verdicts.
const (
	Ignore Verdict = "Ignore"
	Use    Verdict = "Use"
	Delete Verdict = "Delete"
	// Abandoned is the key of another schedule or Job that will not be used again.
	Abandoned Verdict = "Abandoned"
)

// Judge returns the verdict on a key for a Job whose keys have the given name. isJournalled is true if the key is
// already among that Job's credentials.
func Judge(key adminapi.Key, name string, isJournalled bool, now time.Time) Verdict {
	age := now.Sub(key.Created)
	isExpired := !key.Expiration.IsZero() && key.Expiration.Before(now)
	if key.Name != name {
		if LabelOf(key) != "" && isExpired && age >= abandonedAfter {
			return Abandoned
		}
		return Ignore
	}

	// A key that is still valid awaits the revocation of an earlier Job, which would end this Job's access.
	isReusable := isExpired && age < Lifetime
	if isJournalled || isReusable {
		return Use
	}
	return Delete
}

// MayKeep reports whether a schedule's key can stay for its next backup, given the list of all keys. tenant is the
// schedule's namespace, or "" if that is the cluster's own.
func MayKeep(id, tenant string, listed []adminapi.Key) bool {
	kept := 0
	for _, key := range listed {
		if strings.HasPrefix(LabelOf(key), ScheduleLabel(tenant, "")) {
			kept++
		}
	}
	canBeFound := slices.ContainsFunc(listed, func(key adminapi.Key) bool { return key.ID == id })
	return canBeFound && kept <= MaxTenantKeys
}

// A Share is one key with the IDs of the buckets that it gives access to. A zero Key has yet to be created.
type Share struct {
	Key     adminapi.Key
	Buckets []string
}

// Distribute gives each bucket to one key, if possible to one that already has it. Every key has a share, which can be
// empty.
func Distribute(keys []adminapi.Key, buckets []string) []Share {
	shares := make([]Share, 0, len(keys))
	shareOf := map[string]int{}
	for i, key := range keys {
		shares = append(shares, Share{Key: key})
		for _, bucket := range key.Buckets {
			shareOf[bucket.ID] = i
		}
	}

	var added []string
	for _, id := range buckets {
		if i, found := shareOf[id]; found {
			shares[i].Buckets = append(shares[i].Buckets, id)
		} else {
			added = append(added, id)
		}
	}

	for _, id := range added {
		i := slices.IndexFunc(shares, func(share Share) bool { return len(share.Buckets) < BucketsPerKey })
		if i < 0 {
			i = len(shares)
			shares = append(shares, Share{})
		}
		shares[i].Buckets = append(shares[i].Buckets, id)
	}
	return shares
}

// Changes returns the requests after which the key has exactly the given permissions on exactly its buckets.
func (s Share) Changes(want adminapi.Permissions) (deny, allow []adminapi.PermissionChange) {
	var none adminapi.Permissions
	has := map[string]adminapi.Permissions{}
	for _, bucket := range s.Key.Buckets {
		has[bucket.ID] = bucket.Permissions
		excess := bucket.Permissions
		if slices.Contains(s.Buckets, bucket.ID) {
			excess = Without(excess, want)
		}
		if excess != none {
			deny = append(deny, adminapi.PermissionChange{BucketID: bucket.ID, KeyID: s.Key.ID, Permissions: excess})
		}
	}

	for _, id := range s.Buckets {
		if Without(want, has[id]) != none {
			allow = append(allow, adminapi.PermissionChange{BucketID: id, KeyID: s.Key.ID, Permissions: want})
		}
	}
	return deny, allow
}

// Without returns the permissions of a that b lacks.
func Without(a, b adminapi.Permissions) adminapi.Permissions {
	return adminapi.Permissions{Read: a.Read && !b.Read, Write: a.Write && !b.Write, Owner: a.Owner && !b.Owner}
}
