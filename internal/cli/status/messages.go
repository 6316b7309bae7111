package status

import (
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/scheduling"
)

var (
	// defaultAccount matches the prefix of a stream in the default account, but not a part of a path.
	defaultAccount = regexp.MustCompile(`(^|\s)\$G/`)
	// podSubject matches a clause that starts with the Pod of a StatefulSet, and captures the StatefulSet's name.
	podSubject = regexp.MustCompile(`(^|[:;,] )Pod (\S+)-0 `)
)

// simplifyMessages gives members and streams the names that they have in the tables, and quotes the API server's
// refusal of a Pod only in the wait for that refusal.
func (c *Cluster) simplifyMessages() {
	for _, text := range c.texts() {
		*text = defaultAccount.ReplaceAllString(*text, "$1")
		*text = strings.ReplaceAll(*text, "of account $G,", "of the default account,")
		*text = podSubject.ReplaceAllStringFunc(*text, c.nameMemberOfPod)
		for _, w := range c.Waits {
			*text = withoutRefusal(*text, w)
		}
	}
}

// nameMemberOfPod rewrites a match of podSubject if the Pod belongs to a member.
func (c *Cluster) nameMemberOfPod(match string) string {
	if c.Member(podSubject.FindStringSubmatch(match)[2]) == nil {
		return match
	}
	return podSubject.ReplaceAllString(match, "${1}the Pod of $2 ")
}

// withoutRefusal removes the API server's words from another message than the wait's own.
func withoutRefusal(text string, w common.Wait) string {
	subject, refusal, found := strings.Cut(w.Cause, ": ")
	if w.Gate != scheduling.GateAdmitted.Name || !found || strings.HasPrefix(text, subject) {
		return text
	}
	return strings.ReplaceAll(text, ": "+refusal, "")
}

// texts returns the cluster's messages, without its commands.
func (c *Cluster) texts() []*string {
	texts := slices.Concat([]*string{&c.Summary}, pointers(c.Warnings), remedyTexts(c.Next))
	texts = append(texts, pointers(c.Recovery.Obstacles)...)
	for i := range c.Members {
		texts = append(texts, &c.Members[i].Problem)
	}
	for i := range c.Operations {
		o := &c.Operations[i]
		texts = slices.Concat(texts, []*string{&o.Step}, pointers(o.Causes), pointers(o.Progress), remedyTexts(o.Remedies))
	}
	for i := range c.Streams {
		texts = append(texts, &c.Streams[i].Name, &c.Streams[i].Details)
	}
	if c.Verification != nil {
		for i := range c.Verification.Members {
			texts = append(texts, &c.Verification.Members[i].Message)
		}
	}
	for i := range c.damage {
		texts = append(texts, &c.damage[i].Message)
	}
	return texts
}

func remedyTexts(remedies []common.Remedy) (texts []*string) {
	for i := range remedies {
		texts = append(texts, &remedies[i].Description, &remedies[i].Loss)
	}
	return texts
}

func pointers(texts []string) (all []*string) {
	for i := range texts {
		all = append(all, &texts[i])
	}
	return all
}
