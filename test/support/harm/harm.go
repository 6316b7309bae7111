// Package harm decides which losses the simulated user of the chaos test accepts: only those that the test has caused.
// All its functions are pure.
//
// The test's clients keep three replicas of everything, and every fault that destroys data hits the same member. The
// user can therefore give up that member's replicas, and nothing else.
package harm

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A Record has what the test has destroyed, until the cluster has recovered from it.
type Record struct {
	// Lost has the members whose disks were erased.
	Lost []string
	// Files has those in which a byte was changed.
	Files []File
	// Secrets has those whose key or user was deleted.
	Secrets []string
}

// A File is on a volume of the member.
type File struct{ Member, Path string }

var (
	changesSomething = regexp.MustCompile(
		`^kubectl (annotate|label|patch|delete|exec|rollout|holdfast (repair|replace|restart|drain|verify)) `)
	declaresLoss = regexp.MustCompile(
		`--lost|accept-(server|data-volume)-loss|remove-lost-role|acknowledge-lost-source|allow-missing-data`)
	// dismissesLoss matches the commands that discard nothing, because the messages are already missing.
	dismissesLoss = regexp.MustCompile(`dismiss-lost-messages|accept-difference`)
	restarts      = regexp.MustCompile(`^kubectl (delete pod|holdfast (repair|restart)) `)
	repairs       = regexp.MustCompile(`^kubectl holdfast repair \S+/(\S+)`)
	keeps         = regexp.MustCompile(`(?:--keep |accept-kept-replica=)\S*:(\S+)`)
	streamFile    = regexp.MustCompile(`/streams/([^/]+)/msgs/`)
)

// Remedies returns those of a wait that the user tries, in their order. The user declares a member lost only if its
// disks were erased. The remedies that accept a loss are alternatives, so the result has at most one of them: the first
// that passes CheckRemedy, or else the first.
func (r Record) Remedies(w common.Wait) []common.Remedy {
	possible := lists.Filter(w.Remedies, func(remedy common.Remedy) bool {
		isTruthful := r.isAboutLost(w, remedy) || !declaresLoss.MatchString(commandOf(remedy))
		givesUp := slices.Contains(remedy.Command, "--cancel") // the test requires every change to finish
		return changesSomething.MatchString(commandOf(remedy)) && isTruthful && !givesUp
	})

	chosen := slices.IndexFunc(possible, func(remedy common.Remedy) bool {
		return AcceptsLoss(remedy) && r.CheckRemedy(w, remedy) == nil
	})
	if chosen < 0 {
		chosen = slices.IndexFunc(possible, AcceptsLoss)
	}

	var remedies []common.Remedy
	for i, remedy := range possible {
		if i == chosen || !AcceptsLoss(remedy) {
			remedies = append(remedies, remedy)
		}
	}
	return remedies
}

// AcceptsLoss reports whether the remedy can discard data, or ends the report of a loss.
func AcceptsLoss(remedy common.Remedy) bool {
	return remedy.Discards || dismissesLoss.MatchString(commandOf(remedy))
}

// CheckRemedy returns an error if the remedy accepts a loss that the test has not caused.
func (r Record) CheckRemedy(w common.Wait, remedy common.Remedy) error {
	switch {
	case dismissesLoss.MatchString(commandOf(remedy)):
		return fmt.Errorf("the test has not caused this loss: %s", w.Cause)
	case remedy.Discards && !r.covers(w, remedy, remedy.Loss):
		return fmt.Errorf("the test has not caused the loss of %s: %s", remedy.Loss, w.Cause)
	}
	return nil
}

var (
	// lostField matches a field of the plugin's prompt with its wrapped lines.
	lostField = regexp.MustCompile(`(?m)^  Lost +(.*(?:\n {3,}.*)*)`)
	amount    = regexp.MustCompile(`^(an unknown number of|(up to )?\d+) [a-z ]+? of `)
)

// CheckPrompt returns an error if the output of the plugin, which has run the remedy, announces a loss that the test
// has not caused. The plugin can know of more than the status does.
func (r Record) CheckPrompt(w common.Wait, remedy common.Remedy, output string) error {
	fields := lostField.FindAllStringSubmatch(output, -1)
	if len(fields) == 0 && strings.Contains(output, "DATA LOSS") {
		return fmt.Errorf("the prompt does not name its loss: %s", output)
	}

	for _, field := range fields {
		phrase := strings.Join(strings.Fields(field[1]), " ")
		if !r.covers(w, remedy, amount.ReplaceAllString(phrase, "")) {
			return fmt.Errorf("the test has not caused the loss of %s: %s", phrase, output)
		}
	}
	return nil
}

// covers reports whether the test has destroyed everything in a list of objects.
func (r Record) covers(w common.Wait, remedy common.Remedy, objects string) bool {
	patterns := slices.Concat(r.erasedObjects(w, remedy), r.damagedObjects(w, remedy))
	for _, name := range r.Secrets {
		patterns = append(patterns, "Secret "+regexp.QuoteMeta(name))
	}

	one := "(" + strings.Join(patterns, "|") + ")"
	return len(patterns) > 0 && regexp.MustCompile("^"+one+"(, "+one+")*$").MatchString(objects)
}

// erasedObjects returns patterns for the product's names of what was on the erased disks.
func (r Record) erasedObjects(w common.Wait, remedy common.Remedy) (patterns []string) {
	for _, member := range lists.Map(r.Lost, regexp.QuoteMeta) {
		patterns = append(patterns,
			"any data that exists only on server "+member,
			"(the (blocks|volumes) of )?node "+member,
			"(the volume, unless it was kept, of )?PVC (meta)?data-"+member+"-0")
	}
	if r.isAboutLost(w, remedy) {
		patterns = append(patterns, "node [0-9a-f]{16}") // its GarageNode has been deleted
	}
	return patterns
}

// damagedObjects returns patterns for what the remedy discards of the replicas with a damaged file.
func (r Record) damagedObjects(w common.Wait, remedy common.Remedy) (patterns []string) {
	for _, file := range r.Files {
		member := regexp.QuoteMeta(file.Member)
		if path.Ext(file.Path) == ".mdb" {
			patterns = append(patterns,
				`the writes and deletions since \S+ on node `+member,
				"the objects, buckets and keys that exist only on node "+member)
			if strings.Contains(commandOf(remedy), "accept-block-loss") {
				patterns = append(patterns, "node "+member)
			}
			continue
		}

		if restarts.MatchString(commandOf(remedy)) { // the damage keeps it from listing its memory streams
			patterns = append(patterns, "server "+member)
		}
		if strings.HasSuffix(w.Step, " "+file.Member) {
			patterns = append(patterns, `the old files of repair \S+`)
		}
		if !r.givesUpReplicaOf(file.Member, w, remedy) {
			continue
		}

		if stream := streamFile.FindStringSubmatch(file.Path); stream != nil {
			patterns = append(patterns, `stream [^\s/]+/`+regexp.QuoteMeta(stream[1]))
		} else if slices.Equal(w.Members, []string{file.Member}) { // the path of Raft state does not name its stream
			patterns = append(patterns, `stream [^\s,]+`)
		}
	}
	return patterns
}

// givesUpReplicaOf reports whether the remedy replaces the server's replica with another's. A choice must be for a wait
// that blames no other server.
func (r Record) givesUpReplicaOf(server string, w common.Wait, remedy common.Remedy) bool {
	if kept := keeps.FindStringSubmatch(commandOf(remedy)); kept != nil {
		return slices.Equal(w.Members, []string{server}) && kept[1] != server && !slices.Contains(r.Lost, kept[1])
	}
	repaired := repairs.FindStringSubmatch(commandOf(remedy))
	return repaired != nil && repaired[1] == server
}

// isAboutLost reports whether the remedy names a member whose disks were erased, or the wait concerns only that one.
func (r Record) isAboutLost(w common.Wait, remedy common.Remedy) bool {
	words := strings.FieldsFunc(commandOf(remedy), func(c rune) bool { return strings.ContainsRune(" /=:,", c) })
	return slices.ContainsFunc(r.Lost, func(member string) bool {
		return slices.Contains(words, member) || slices.Equal(w.Members, []string{member})
	})
}

func commandOf(remedy common.Remedy) string { return strings.Join(remedy.Command, " ") }
