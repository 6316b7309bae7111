package task

import (
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
)

// Retention keeps a copy if any rule that is set keeps it. Without a rule, nothing is ever deleted.
type Retention struct {
	// KeepLast is a number of verified copies of each item.
	KeepLast int           `json:"keepLast,omitempty"`
	KeepFor  time.Duration `json:"keepFor,omitempty"`
	// KeepDailyFor keeps the last verified copy of each day, in UTC.
	KeepDailyFor time.Duration `json:"keepDailyFor,omitempty"`
	// Writer is the UID of the schedule that has these rules.
	Writer string `json:"writer,omitempty"`
	// AdoptUntil is the name of the newest run of another writer that the user has put under these rules.
	AdoptUntil string `json:"adoptUntil,omitempty"`
	// Released has the comma-separated tokens of the held copies that the user has given up, and the Discards.
	Released string `json:"released,omitempty"`
}

// KeepsAll reports whether no rule is set.
func (r Retention) KeepsAll() bool { return r.KeepLast <= 0 && r.KeepFor <= 0 && r.KeepDailyFor <= 0 }

// KeepsOne reports whether the rules keep only the newest verified copy.
func (r Retention) KeepsOne() bool { return r.KeepLast == 1 && r.KeepFor <= 0 && r.KeepDailyFor <= 0 }

// Covers reports whether the rules apply to a run. A restored copy of a schedule in another Kubernetes cluster cannot
// be told from a recreated schedule, so only the user can give one the runs of another.
func (r Retention) Covers(run, writer string) bool { return writer == r.Writer || run <= r.AdoptUntil }

// LossToken names one copy, for this schedule object only.
func (r Retention) LossToken(item Item) string {
	return fmt.Sprintf("%.6x", sha256.Sum256(fmt.Appendf(nil, "%s %s %s", r.Writer, item.Run, item)))
}

// Releases reports whether the user has given up the copy with the token.
func (r Retention) Releases(token string) bool {
	return token != "" && slices.Contains(strings.Split(r.Released, ","), token)
}

// Prunes reports whether a prune can remove anything.
func (r Retention) Prunes() bool { return !r.KeepsAll() || len(r.Discards()) > 0 }

// A Discard gives up all copies of a stream or bucket that no longer exists. The user writes it as FOLDER@RUN.
type Discard struct {
	// Folder is the item's folder in a run, such as streams/demo/ORDERS. Its last part can be Any.
	Folder string
	// Until names a run that is not before the item's last copy.
	Until string
}

// Matches reports whether the item in a folder is meant.
func (d Discard) Matches(folder string) bool {
	return d.Folder == folder || d.Folder == path.Join(path.Dir(folder), Any)
}

// Discards returns those in Released.
func (r Retention) Discards() (all []Discard) {
	for value := range strings.SplitSeq(r.Released, ",") {
		at := strings.LastIndex(value, "@")
		if at > 0 && IsRunName(value[at+1:]) {
			all = append(all, Discard{Folder: value[:at], Until: value[at+1:]})
		}
	}
	return all
}
