package accounts

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

const (
	// maxRevisions limits the record while a silent server may run any of its revisions.
	maxRevisions      = 8
	loginDigestLength = 16
)

// revisions records the access of the file's present revision, and of the earlier ones that servers may still run.
type revisions map[string]grant

// A grant is the access that one revision of the file gives.
type grant struct {
	// Logins has a digest of each admitted user's account and credential, by name. The token has the name "".
	Logins map[string]string `json:"logins,omitempty"`
	// Auth is recorded only without a system user, where it decides how urgent a restart is.
	Auth *v1beta1.StaticAuth `json:"auth,omitempty"`
	// MissingSince is when the Secret of one of the logins was first found missing, while the revision stays for that.
	MissingSince metav1.Time `json:"missingSince,omitzero"`
}

// revisionsIn returns the record in the data of the Secret. It is empty if the Secret has none.
func revisionsIn(data map[string][]byte) revisions {
	record := revisions{}
	_ = json.Unmarshal(data[keyRevisions], &record)
	return record
}

func (f file) grant() grant {
	granted := grant{Logins: map[string]string{}}
	if f.system.Controller == "" {
		granted.Auth = f.spec.StaticAuth
	}
	if f.logins.token != "" {
		granted.Logins[""] = digest.Of(f.logins.token)[:loginDigestLength]
	}

	for _, account := range withGlobal(f.spec.StaticAuth) {
		for _, user := range account.Users {
			if login := f.logins.byUser[user.Name]; login != "" || !hasSecret(user) {
				granted.Logins[user.Name] = digest.Of([]any{account.Name, user.Certificate, login})[:loginDigestLength]
			}
		}
	}
	return granted
}

// runningRevisions returns the revisions that the servers report, and whether every server has reported.
func runningRevisions(snap observe.Snapshot) (running []string, isComplete bool) {
	servers := snap.Known().Existing()
	for _, server := range servers {
		if process, answers := snap.Settled.Servers[server.Name]; answers {
			running = append(running, process.AccountsRevision)
		}
	}
	return lists.Unique(running), len(running) == len(servers)
}

// prune drops the revisions that no server runs. It keeps previous, which a starting server may still load.
func (r revisions) prune(snap observe.Snapshot, previous string) {
	running, isComplete := runningRevisions(snap)
	if isComplete || len(r) >= maxRevisions {
		maps.DeleteFunc(r, func(revision string, _ grant) bool {
			return revision != previous && !slices.Contains(running, revision)
		})
	}
}

// extendedBy returns the revisions, other than the present one, from which the file takes no access.
func (r revisions) extendedBy(f file, present string) []string {
	return lists.Filter(slices.Sorted(maps.Keys(r)), func(revision string) bool {
		old := r[revision]
		return revision != present && old.Auth != nil && r[present].hasLoginsOf(old) && f.keepsAccessOf(old.Auth)
	})
}

func (g grant) hasLoginsOf(old grant) bool {
	for user, login := range old.Logins {
		if g.Logins[user] != login {
			return false
		}
	}
	return true
}

// keepsAccessOf reports whether the file has every permission, connection type and import of old, and its callout.
func (f file) keepsAccessOf(old *v1beta1.StaticAuth) bool {
	if old.AuthCallout.User != "" && !equality.Semantic.DeepEqual(old.AuthCallout, f.spec.StaticAuth.AuthCallout) {
		return false
	}

	before := f
	before.spec.StaticAuth = old
	kept := f
	kept.spec.StaticAuth = restriction{spec: f.spec}.apply(old)
	return bytes.Equal(before.encode(""), kept.encode(""))
}

// remainder returns applied without the logins that the revision no longer has.
func (r revisions) remainder(revision string, applied *v1beta1.StaticAuth) *v1beta1.StaticAuth {
	granted, isKnown := r[revision]
	if !isKnown {
		return applied
	}

	hasEnded := func(user v1beta1.StaticUser) bool { return granted.Logins[user.Name] == "" }
	out := applied.DeepCopy()
	out.Users = slices.DeleteFunc(out.Users, hasEnded)
	for i := range out.Accounts {
		out.Accounts[i].Users = slices.DeleteFunc(out.Accounts[i].Users, hasEnded)
	}
	if granted.Logins[""] == "" {
		out.TokenSecretRef = v1beta1.SecretKeyReference{}
	}
	return out
}

// isNewLogin reports whether one of the named revisions is known not to admit the user with this login.
func (r revisions) isNewLogin(user, login string, among []string) bool {
	return slices.ContainsFunc(among, func(revision string) bool {
		granted, isKnown := r[revision]
		return isKnown && granted.Logins[user] != login
	})
}
