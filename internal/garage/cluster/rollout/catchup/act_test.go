package catchup

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
)

// store is what members answer, and who was told.
type store struct {
	mu sync.Mutex
	// fails has what fails, by "member question", and says another answer than the right one.
	fails map[string]string
	says  map[string]adminapi.NodeID
	told  []string
}

// way is the API of a member, about a node.
type way struct {
	*store
	member string
	about  adminapi.NodeID
}

func (s *store) of(member string, about adminapi.NodeID) (API, error) {
	if why := s.fails[member]; why != "" {
		return nil, errors.New(why)
	}
	return way{store: s, member: member, about: about}, nil
}

func (w way) answer(question string, right adminapi.NodeID) (adminapi.NodeID, error) {
	if why := w.fails[w.member+" "+question]; why != "" {
		return "", errors.New(why)
	}
	if other, found := w.says[w.member+" "+question]; found {
		return other, nil
	}
	return right, nil
}

func (w way) GetNodeInfo(context.Context) (adminapi.Answer[adminapi.NodeInfo], error) {
	node, err := w.answer("reaches", w.about)
	return adminapi.Answer[adminapi.NodeInfo]{Node: node}, err
}

func (w way) LaunchRepairOperation(_ context.Context, repair adminapi.Repair) (adminapi.NodeID, error) {
	if repair != adminapi.RepairTables || w.about != "" {
		return "", errors.New("another repair, or of another one")
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.told = append(w.told, w.member)
	return w.answer("sends", adminapi.NodeID("id-"+w.member))
}

func TestAct(t *testing.T) {
	for name, c := range map[string]struct {
		fails map[string]string
		says  map[string]adminapi.NodeID
		want  string
		told  []string
	}{
		"all reach it, and are told":   {told: []string{"a", "b"}},
		"nobody reaches it":            {fails: map[string]string{"a reaches": "closed", "b reaches": "closed"}, want: "a does not reach x: closed; b does not reach x: closed"},
		"one reaches it, one does not": {fails: map[string]string{"b reaches": "closed"}, want: "b does not reach x: closed"},
		"one reaches another one":      {says: map[string]adminapi.NodeID{"a reaches": "id-y"}, want: "a does not reach x: node id-y has answered"},
		"one has no address":           {fails: map[string]string{"b": "no address"}, want: "b does not reach x: no address"},
		"one refuses":                  {fails: map[string]string{"a sends": "refused"}, want: "telling a to send what it has: refused", told: []string{"a"}},
		"another one is told":          {says: map[string]adminapi.NodeID{"b sends": "id-a"}, want: "b was to be told, and node id-a was", told: []string{"a", "b"}},
	} {
		s := &store{fails: c.fails, says: c.says}
		w := World{Back: Member{Name: "x", ID: "id-x"}, Members: []Member{{Name: "a", ID: "id-a"}, {Name: "b", ID: "id-b"}}}
		got := ""
		if err := Act(t.Context(), s.of, w); err != nil {
			got = err.Error()
		}
		if got != c.want || !slices.Equal(s.told, c.told) {
			t.Errorf("%s: %q and told %s, want %q and %s", name, got, strings.Join(s.told, ","), c.want, strings.Join(c.told, ","))
		}
	}
}
