package adminapi

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

// NodeInfo is a node's description of itself.
type NodeInfo struct {
	// GarageVersion is the reported version string, and Version is its parsed form.
	GarageVersion string
	Version       fact.Fact[Version]
	// DBEngine begins with "LMDB", "sqlite3" or "Fjall".
	DBEngine string
	// Hostname is unknown before Garage 2.3.
	Hostname fact.Fact[string]
	// Addr is the public RPC host and port. It is unknown before Garage 2.4 or if the node has none.
	Addr fact.Fact[string]
	// Draining reports whether the node has a role only in an older active layout version. It is unknown before Garage
	// 2.4. False does not mean that the node is empty.
	Draining fact.Fact[bool]
	// Data and Metadata are its file systems. They are unknown before Garage 2.4.
	Data, Metadata fact.Fact[Space]
}

// GetNodeInfo returns the node's ID, version and database engine.
func (c *Client) GetNodeInfo(ctx context.Context) (Answer[NodeInfo], error) {
	return invokeNode(ctx, c, readCall("GetNodeInfo", nil), nil, func(o *object) NodeInfo {
		if id := nodeID(o, "nodeId"); id != o.node {
			o.errorf("the result for node %s has nodeId %s", o.node, id)
		}

		name := required[string](o, "garageVersion")
		return NodeInfo{
			GarageVersion: name,
			Version:       ParseVersion(name),
			DBEngine:      required[string](o, "dbEngine"),
			Hostname:      maybe[string](o, "hostname"),
			Addr:          maybe[string](o, "addr"),
			Draining:      maybe[bool](o, "draining"),
			Data:          maybeNested(o, "dataPartition", readSpace),
			Metadata:      maybeNested(o, "metadataPartition", readSpace),
		}
	})
}

// NodeStatistics has a node's table and block counts. They are exact on LMDB and SQLite, and approximate on Fjall.
// Before Garage 2.3 they come from a text, and are unknown if that is not understood.
type NodeStatistics struct {
	// Tables is keyed by table name, such as "block_ref".
	Tables fact.Fact[map[string]TableStatistics]
	Blocks fact.Fact[BlockStatistics]
}

// TableStatistics counts the rows of one table, and of its queues.
type TableStatistics struct{ Items, MerkleItems, MerkleQueue, InsertQueue, GCQueue uint64 }

// Queued returns the number of rows waiting to enter the table or the Merkle tree that table sync compares.
func (t TableStatistics) Queued() uint64 { return t.InsertQueue + t.MerkleQueue }

// BlockStatistics has the counters of a node's block manager.
type BlockStatistics struct {
	// RCEntries is the number of reference count entries. It can include blocks that were already deleted.
	RCEntries uint64
	// ResyncQueue is the resync queue length, including entries that are not due yet.
	ResyncQueue uint64
	// ResyncErrors is the number of blocks whose last resync failed.
	ResyncErrors uint64
}

// GetNodeStatistics returns the node's table and block counts.
func (c *Client) GetNodeStatistics(ctx context.Context) (Answer[NodeStatistics], error) {
	op := readCall("GetNodeStatistics", nil).within(countTimeout)
	return invokeNode(ctx, c, op, nil, func(o *object) NodeStatistics {
		freeform := required[string](o, "freeform") // the only field in all versions; rejects unrelated responses
		blocks := maybeNested(o, "blockManagerStats", readBlockStatistics)
		rows, hasRows := maybe[json.RawMessage](o, "tableStats").Get()
		if !hasRows {
			return parseStatistics(freeform)
		}
		return NodeStatistics{Tables: fact.Known(readTables(o, rows)), Blocks: blocks}
	})
}

func readBlockStatistics(o *object) BlockStatistics {
	return BlockStatistics{
		RCEntries:    required[uint64](o, "rcEntries"),
		ResyncQueue:  required[uint64](o, "resyncQueueLen"),
		ResyncErrors: required[uint64](o, "resyncErrors"),
	}
}

// readTables rejects an empty list, which could otherwise be mistaken for a fully drained node.
func readTables(o *object, text json.RawMessage) map[string]TableStatistics {
	tables := map[string]TableStatistics{}
	rows := list(o, text, "tableStats", func(o *object) struct{} {
		tables[required[string](o, "tableName")] = TableStatistics{
			Items:       required[uint64](o, "items"),
			MerkleItems: required[uint64](o, "merkleItems"),
			MerkleQueue: required[uint64](o, "merkleQueueLen"),
			InsertQueue: required[uint64](o, "insertQueueLen"),
			GCQueue:     required[uint64](o, "gcQueueLen"),
		}
		return struct{}{}
	})
	if len(rows) == 0 || len(rows) != len(tables) {
		o.errorf("tableStats has %d rows for %d tables", len(rows), len(tables))
	}
	return tables
}

// CreateMetadataSnapshot copies the node's metadata database to a new snapshot directory and returns the node's ID when
// it has finished. It is Refused while another snapshot is running, and can end with ErrSlowSnapshot.
func (c *Client) CreateMetadataSnapshot(ctx context.Context) (NodeID, error) {
	op := writeCall("CreateMetadataSnapshot", nil).within(snapshotTimeout)
	ctx, lease := memlimit.Open(ctx) // the call can outlast the reconcile that started it
	defer lease.Release()
	answer, err := invokeNode(ctx, c, op, nil, readNull)
	if failed, ok := errors.AsType[*Error](err); ok && failed.Message == rpcTimedOut {
		return answer.Node, ErrSlowSnapshot
	}
	return answer.Node, err
}

// rpcTimedOut is Garage's error for a node that has not replied within the RPC timeout, even if it has called itself.
const rpcTimedOut = "Timeout"

// ErrSlowSnapshot means that a snapshot has outlasted the RPC timeout. Garage finishes it, and only logs the result.
var ErrSlowSnapshot = errors.New("it takes longer than the RPC timeout, so Garage finishes it without reporting the " +
	"result. Raise spec.network.rpcTimeout")

// readNull decodes the result of a call that returns no value.
func readNull(o *object) struct{} {
	if !null(o.raw) {
		o.errorf("expected a null result")
	}
	return struct{}{}
}

// Repair is a kind of repair.
type Repair string

// The supported repairs. See test/contract/garage/README.md.
const (
	RepairTables           Repair = "tables"
	RepairBlocks           Repair = "blocks"
	RepairVersions         Repair = "versions"
	RepairMultipartUploads Repair = "multipartUploads"
	RepairBlockRefs        Repair = "blockRefs"
	RepairBlockRC          Repair = "blockRc"
	RepairRebalance        Repair = "rebalance"
	RepairAliases          Repair = "aliases"
	ScrubStart             Repair = "scrub start"
	ScrubPause             Repair = "scrub pause"
	ScrubResume            Repair = "scrub resume"
	ScrubCancel            Repair = "scrub cancel"
)

// repairTypes maps each repair to its repairType value in the request.
var repairTypes = map[Repair]any{
	RepairTables:           RepairTables,
	RepairBlocks:           RepairBlocks,
	RepairVersions:         RepairVersions,
	RepairMultipartUploads: RepairMultipartUploads,
	RepairBlockRefs:        RepairBlockRefs,
	RepairBlockRC:          RepairBlockRC,
	RepairRebalance:        RepairRebalance,
	RepairAliases:          RepairAliases,

	ScrubStart:  scrub("start"),
	ScrubPause:  scrub("pause"),
	ScrubResume: scrub("resume"),
	ScrubCancel: scrub("cancel"),
}

func scrub(command string) map[string]string { return map[string]string{"scrub": command} }

// workers has the name of the worker that each repair starts.
var workers = map[Repair]string{
	RepairBlocks:           "Block repair worker",
	RepairVersions:         "version repair worker",
	RepairMultipartUploads: "multipart_upload repair worker",
	RepairBlockRefs:        "block_ref repair worker",
	RepairBlockRC:          "Block refcount repair worker",
	RepairRebalance:        "Block rebalance worker",
}

// SyncedByRepair reports whether RepairTables triggers a sync of table. Other tables sync only periodically: every ten
// minutes if sharded, and every ten seconds if fully replicated.
func SyncedByRepair(table string) bool {
	return slices.Contains([]string{"block_ref", "bucket_v2", "key", "object", "version"}, table)
}

// Worker returns the name of the worker that the repair starts, and whether it starts one. Table syncs and scrubs use
// permanent workers, and the alias repair is synchronous.
func (r Repair) Worker() (string, bool) {
	name, starts := workers[r]
	return name, starts
}

// LaunchRepairOperation starts a repair and returns the node's ID. Garage does not return the worker ID, so poll
// ListWorkers for a new worker with the repair's name. An inapplicable scrub command, such as resuming a scrub that is
// not paused, succeeds without effect. An unknown Repair is Refused without sending a request.
func (c *Client) LaunchRepairOperation(ctx context.Context, repair Repair) (NodeID, error) {
	op := writeCall("LaunchRepairOperation", nil).within(slowTimeout)
	form, known := repairTypes[repair]
	if !known {
		return "", c.fail(op, Refused, "unknown repair type")
	}
	answer, err := invokeNode(ctx, c, op, map[string]any{"repairType": form}, readNull)
	return answer.Node, err
}
