package adminapi

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// statisticsText matches the statistics of Garage 2.0 to 2.2, from the table header to the end. Its groups are the rows
// of the tables, and the counters of the block manager.
var statisticsText = regexp.MustCompile(`\nTable stats:\n` +
	` +Table +Items +MklItems +MklTodo +InsQueue +GcTodo\n` +
	`((?:.+\n)+)` +
	`\nBlock manager stats:\n` +
	` +number of RC entries: +(\d+) \(~= number of blocks\)\n` +
	` +resync queue length: +(\d+)\n` +
	` +blocks with resync errors: +(\d+)\n$`)

// dataTables are the tables without which a report must not pass for that of an empty node.
var dataTables = []string{"object", "version", "block_ref"}

// parseStatistics reads the counts that Garage reports only as text before 2.3. A drain takes them as proof that a
// node is empty, so all of them are unknown unless every line is understood.
func parseStatistics(text string) NodeStatistics {
	tables, blocks, err := parseCounts(text)
	if err != nil {
		why := "the text of its statistics is not understood: " + err.Error()
		return NodeStatistics{
			Tables: fact.Unknown[map[string]TableStatistics](why),
			Blocks: fact.Unknown[BlockStatistics](why),
		}
	}
	return NodeStatistics{Tables: fact.Known(tables), Blocks: fact.Known(blocks)}
}

func parseCounts(text string) (tables map[string]TableStatistics, blocks BlockStatistics, err error) {
	found := statisticsText.FindStringSubmatch(text)
	if found == nil {
		return nil, blocks, errors.New("it has other sections or columns than in Garage 2.0 to 2.2")
	}

	tables, err = parseTables(found[1])
	if err != nil {
		return nil, blocks, err
	}
	if !parseNumbers(found[2:], &blocks.RCEntries, &blocks.ResyncQueue, &blocks.ResyncErrors) {
		return nil, blocks, errors.New("a block count is out of range")
	}
	return tables, blocks, nil
}

func parseTables(rows string) (map[string]TableStatistics, error) {
	tables := map[string]TableStatistics{}
	for row := range strings.Lines(rows) {
		name, counts, _ := strings.Cut(strings.TrimSpace(row), " ")
		var t TableStatistics
		if !parseNumbers(strings.Fields(counts), &t.Items, &t.MerkleItems, &t.MerkleQueue, &t.InsertQueue, &t.GCQueue) {
			return nil, fmt.Errorf("table %.40q does not have a number in each column", name)
		}
		if _, isRepeated := tables[name]; isRepeated {
			return nil, fmt.Errorf("table %.40q appears twice", name)
		}
		tables[name] = t
	}

	for _, name := range dataTables {
		if _, isListed := tables[name]; !isListed {
			return nil, fmt.Errorf("table %q is missing", name)
		}
	}
	return tables, nil
}

// parseNumbers stores one word in each target, and reports whether there was a decimal number for each, and no more.
func parseNumbers(words []string, targets ...*uint64) bool {
	if len(words) != len(targets) {
		return false
	}

	for i, word := range words {
		number, err := strconv.ParseUint(word, 10, 64)
		if err != nil {
			return false
		}
		*targets[i] = number
	}
	return true
}
