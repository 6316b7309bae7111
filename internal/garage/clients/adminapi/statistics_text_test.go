package adminapi

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// recordedStatistics returns the text of a Garage 2.2 node with four objects and a K2V item.
func recordedStatistics(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("testdata/statistics-2.2.txt")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// statisticsWithText returns what the client makes of a reply that has only the text.
func statisticsWithText(t *testing.T, text string) NodeStatistics {
	t.Helper()
	body, err := json.Marshal(map[string]string{"freeform": text})
	if err != nil {
		t.Fatal(err)
	}

	answer, err := client(t, "http://member:3903", replying(200, of(string(body)))).GetNodeStatistics(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return answer.Value
}

func TestStatisticsTextGivesEveryCount(t *testing.T) {
	text := strings.NewReplacer(
		"object                 4      5         0        0         0", "object  18446744073709551615  2  3  4  5",
		"resync queue length:        4", "resync queue length:        6",
		"resync errors:  0", "resync errors:  7",
	).Replace(recordedStatistics(t))

	got := statisticsWithText(t, text)

	one := TableStatistics{Items: 1, MerkleItems: 1}
	four := TableStatistics{Items: 4, MerkleItems: 4}
	wantTables := map[string]TableStatistics{
		"object":  {Items: 1<<64 - 1, MerkleItems: 2, MerkleQueue: 3, InsertQueue: 4, GCQueue: 5},
		"version": four, "block_ref": four, "admin_token": {}, "multipart_upload": {}, "bucket_mpu_counter": {},
		"bucket_v2": one, "bucket_alias": one, "key": one, "bucket_object_counter": one,
		"k2v_item": one, "k2v_index_counter_v2": one,
	}
	tables, _ := got.Tables.Get()
	if diff := cmp.Diff(wantTables, tables); diff != "" {
		t.Errorf("tables (-want +got):\n%s", diff)
	}
	wantBlocks := BlockStatistics{RCEntries: 4, ResyncQueue: 6, ResyncErrors: 7}
	if blocks, _ := got.Blocks.Get(); blocks != wantBlocks {
		t.Errorf("blocks = %+v, want %+v", blocks, wantBlocks)
	}
}

func TestUnfamiliarStatisticsTextIsUnknown(t *testing.T) {
	const row = "  k2v_item               1      1         0        0         0\n"
	for name, tc := range map[string]struct{ old, replacement, why string }{
		"swapped columns":       {old: "Items  MklItems", replacement: "MklItems  Items", why: "columns"},
		"a further column":      {old: "GcTodo", replacement: "GcTodo  Other", why: "columns"},
		"a gap between tables":  {old: row, replacement: "\n" + row, why: "sections"},
		"a further counter":     {old: "errors:  0\n", replacement: "errors:  0\n  deferred:  1\n", why: "sections"},
		"a missing counter":     {old: "  resync queue length:        4\n", replacement: "", why: "sections"},
		"a counter with a unit": {old: "length:        4", replacement: "length:  4k", why: "sections"},
		"a counter too large":   {old: "length:        4", replacement: "length:  18446744073709551616", why: "range"},
		"a short row":           {old: row, replacement: "  k2v_item  1  1  0  0\n", why: "each column"},
		"a long row":            {old: row, replacement: "  k2v_item  1  1  0  0  0  0\n", why: "each column"},
		"a blank row":           {old: row, replacement: "  \n", why: "each column"},
		"an uncounted table":    {old: row, replacement: "  k2v_item  NC  0  0  0  0\n", why: "each column"},
		"a negative count":      {old: row, replacement: "  k2v_item  0  0  0  0  -1\n", why: "each column"},
		"a repeated table":      {old: row, replacement: row + "  k2v_item  0  0  0  0  0\n", why: "twice"},
		"no object table":       {old: "  object ", replacement: "  other ", why: `"object" is missing`},
		"no version table":      {old: "  version ", replacement: "  other ", why: `"version" is missing`},
		"no block_ref table":    {old: "  block_ref ", replacement: "  other ", why: `"block_ref" is missing`},
	} {
		t.Run(name, func(t *testing.T) {
			got := statisticsWithText(t, strings.Replace(recordedStatistics(t), tc.old, tc.replacement, 1))

			if _, known := got.Tables.Get(); known || !strings.Contains(got.Tables.Why(), tc.why) {
				t.Errorf("tables = %+v, want unknown because of %q", got.Tables, tc.why)
			}
			if _, known := got.Blocks.Get(); known {
				t.Errorf("blocks = %+v, want unknown", got.Blocks)
			}
		})
	}
}

func TestTruncatedStatisticsTextIsUnknown(t *testing.T) {
	text := recordedStatistics(t)

	for length := range len(text) {
		if _, known := parseStatistics(text[:length]).Tables.Get(); known {
			t.Errorf("the first %d of %d bytes give known tables", length, len(text))
		}
	}
}
