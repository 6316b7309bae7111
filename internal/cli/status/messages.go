package status

import (
	"regexp"
	"slices"

	"github.com/holdfast-dev/holdfast/api/common"
)

// defaultAccount matches the prefix of a stream in the default account, but not a part of a path.
var defaultAccount = regexp.MustCompile(`(^|\s)\$G/`)

// shortenStreamNames gives the streams of the default account the names that they have in the table.
func (c *Cluster) shortenStreamNames() {
	for _, text := range c.texts() {
		*text = defaultAccount.ReplaceAllString(*text, "$1")
	}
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
