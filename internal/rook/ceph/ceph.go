// Package ceph wraps the commands of the ceph CLI that an OSD replacement needs.
package ceph

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A Client runs the ceph CLI with the given arguments and returns its standard output. If the first
// argument is Rados, it runs that program instead.
type Client func(ctx context.Context, args ...string) ([]byte, error)

// A Slot is the entry for one OSD ID in the OSD map. The zero value is an ID that does not exist.
type Slot struct {
	Exists, Up, In bool
	// Destroyed is true while the ID and CRUSH position are reserved for a new disk.
	Destroyed bool
	// New is true if a disk has claimed the ID but its daemon has never started.
	New bool
	// NoOut is true if the OSD has its own noout flag.
	NoOut bool
	UUID  string
}

// An OSDMap holds the cluster's ID and its slots by OSD ID.
type OSDMap struct {
	FSID  string
	Slots map[int]Slot
	// Flags has the cluster-wide flags, such as "nobackfill".
	Flags []string
}

// Owner returns the name of an OSD that has one of the UUIDs and is not destroyed, or "".
func (m OSDMap) Owner(uuids []string) string {
	for _, id := range slices.Sorted(maps.Keys(m.Slots)) {
		if slot := m.Slots[id]; !slot.Destroyed && slices.Contains(uuids, slot.UUID) {
			return Name(id)
		}
	}
	return ""
}

// Name returns Ceph's name for an OSD, such as "osd.5".
func Name(id int) string { return "osd." + strconv.Itoa(id) }

func (c Client) query(ctx context.Context, into any, args ...string) error {
	out, err := c(ctx, append(args, "--format", "json")...)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(quoteNonFinite(out), into); err != nil {
		return fmt.Errorf("parsing the output of ceph %s: %w", strings.Join(args, " "), err)
	}
	return nil
}

func (c Client) command(ctx context.Context, args ...string) error {
	_, err := c(ctx, args...)
	return err
}

// OSDMap returns the current OSD map.
func (c Client) OSDMap(ctx context.Context) (OSDMap, error) {
	var dump struct {
		FSID  string
		Flags []string `json:"flags_set"`
		OSDs  []struct {
			OSD, Up, In int
			UUID        string
			State       []string
		}
	}

	if err := c.query(ctx, &dump, "osd", "dump"); err != nil {
		return OSDMap{}, err
	}
	if dump.FSID == "" || dump.OSDs == nil {
		return OSDMap{}, fmt.Errorf("ceph osd dump returned no OSD list for cluster %q", dump.FSID)
	}

	found := OSDMap{FSID: dump.FSID, Slots: map[int]Slot{}, Flags: dump.Flags}
	for _, osd := range dump.OSDs {
		found.Slots[osd.OSD] = Slot{
			Exists:    true,
			Up:        osd.Up == 1,
			In:        osd.In == 1,
			UUID:      osd.UUID,
			Destroyed: slices.Contains(osd.State, "destroyed"),
			New:       slices.Contains(osd.State, "new"),
			NoOut:     slices.Contains(osd.State, "noout"),
		}
	}
	return found, nil
}

// SafeToDestroy reports whether destroying the OSD would not reduce durability. Ceph also returns true for an ID that
// is destroyed or does not exist.
func (c Client) SafeToDestroy(ctx context.Context, id int) (bool, error) {
	var answer struct {
		Safe []int `json:"safe_to_destroy"`
	}
	// With JSON output the command also succeeds for an OSD that is not safe.
	err := c.query(ctx, &answer, "osd", "safe-to-destroy", Name(id))
	return err == nil && slices.Contains(answer.Safe, id), err
}

// Usage is an OSD's CRUSH settings and the number of placement groups that it stores.
type Usage struct {
	ID     int     `json:"id"`
	Class  string  `json:"device_class"`
	Weight float64 `json:"crush_weight"`
	PGs    int     `json:"pgs"`
	// Reweight is the override of the weight, from 0 to 1.
	Reweight float64 `json:"reweight"`
}

// Usage returns the OSD's row of "ceph osd df".
func (c Client) Usage(ctx context.Context, id int) (Usage, error) {
	var df struct{ Nodes, Stray []Usage }
	if err := c.query(ctx, &df, "osd", "df"); err != nil {
		return Usage{}, err
	}

	for _, row := range slices.Concat(df.Nodes, df.Stray) {
		if row.ID == id {
			return row, nil
		}
	}
	return Usage{}, fmt.Errorf("ceph osd df does not list %s", Name(id))
}

// Recovery is the state of data movement in the whole cluster.
type Recovery struct {
	// Unclean counts the placement groups that are not active and clean.
	Unclean int
	// Moving is true while any placement group recovers or backfills.
	Moving bool
	// Objects counts the replicas that are missing or in the wrong place.
	Objects int64
	// Active is true if Ceph has moved any data in the last seconds.
	Active bool
}

// Recovery reads the summary of the placement groups.
func (c Client) Recovery(ctx context.Context) (Recovery, error) {
	var stat struct {
		Summary struct {
			States []struct {
				Name string
				Num  int
			} `json:"num_pg_by_state"`
			Degraded  int64   `json:"degraded_objects"`
			Misplaced int64   `json:"misplaced_objects"`
			ByteRate  float64 `json:"recovering_bytes_per_sec"`
			KeyRate   float64 `json:"recovering_keys_per_sec"`
		} `json:"pg_summary"`
	}

	err := c.query(ctx, &stat, "pg", "stat")
	summary := stat.Summary
	r := Recovery{Objects: summary.Degraded + summary.Misplaced, Active: summary.ByteRate > 0 || summary.KeyRate > 0}
	for _, state := range summary.States {
		if !strings.HasPrefix(state.Name, "active+clean") {
			r.Unclean += state.Num
		}
		r.Moving = r.Moving || strings.Contains(state.Name, "recovering") || strings.Contains(state.Name, "backfilling")
	}
	return r, err
}

// Metadata is what an OSD reported about its devices when it last started. The monitors keep it for a dead OSD.
type Metadata struct {
	ID       int    `json:"id"`
	Hostname string `json:"hostname"`
	// DBDisks and WALDisks are comma-separated kernel names, or empty if the OSD has no such device.
	DBDisks  string `json:"bluefs_db_devices"`
	WALDisks string `json:"bluefs_wal_devices"`
	// Disk is the kernel name of the disk that holds the data.
	Disk string `json:"bluestore_bdev_devices"`
	// DataPath is the block device that the OSD opened: the disk, a partition or a device-mapper device.
	DataPath     string `json:"bluestore_bdev_partition_path"`
	Bytes        int64  `json:"bluestore_bdev_size,string"`
	Rotational   int    `json:"bluestore_bdev_rotational,string"`
	DedicatedDB  int    `json:"bluefs_dedicated_db,string"`
	DedicatedWAL int    `json:"bluefs_dedicated_wal,string"`
	// DeviceIDs and DevicePaths are comma-separated lists of name=value.
	DeviceIDs   string `json:"device_ids"`
	DevicePaths string `json:"device_paths"`
	// Version is the version of Ceph that the OSD ran, such as "19.2.3".
	Version string `json:"ceph_version_short"`
}

// DiskID returns the data disk's VENDOR_MODEL_SERIAL, or "" if Ceph does not know it.
func (m Metadata) DiskID() string { return valueOf(m.DeviceIDs, m.Disk) }

// IDOf is like DiskID, for any of the OSD's disks.
func (m Metadata) IDOf(disk string) string { return valueOf(m.DeviceIDs, disk) }

// DiskPath returns the data disk's /dev/disk/by-path link, or "" if Ceph does not know it.
func (m Metadata) DiskPath() string { return valueOf(m.DevicePaths, m.Disk) }

func valueOf(list, name string) string { return lists.AfterPrefix(strings.Split(list, ","), name+"=") }

// Metadata returns the OSD's metadata.
func (c Client) Metadata(ctx context.Context, id int) (Metadata, error) {
	var metadata Metadata
	err := c.query(ctx, &metadata, "osd", "metadata", Name(id))
	return metadata, err
}

// AllMetadata returns the metadata of every OSD.
func (c Client) AllMetadata(ctx context.Context) ([]Metadata, error) {
	var all []Metadata
	err := c.query(ctx, &all, "osd", "metadata")
	return all, err
}

// MarkOut makes Ceph move the OSD's data to other OSDs.
func (c Client) MarkOut(ctx context.Context, id int) error {
	return c.command(ctx, "osd", "out", Name(id))
}

// MarkIn reverses MarkOut. Ceph restores the OSD's previous reweight value.
func (c Client) MarkIn(ctx context.Context, id int) error {
	return c.command(ctx, "osd", "in", Name(id))
}

// Destroy deletes a stopped OSD's keys and reserves its ID. It omits --yes-i-really-mean-it, which is an alias of
// --force, so the Ceph manager repeats the safe-to-destroy check as part of the command.
func (c Client) Destroy(ctx context.Context, id int) error {
	if err := c.command(ctx, "osd", "down", Name(id)); err != nil {
		return err
	}
	return c.command(ctx, "osd", "destroy", Name(id))
}

// ForceDestroy is Destroy without the manager's check. It does not mark the OSD down, so the monitors still refuse an
// OSD that is running.
func (c Client) ForceDestroy(ctx context.Context, id int) error {
	return c.command(ctx, "osd", "destroy", "--force", Name(id))
}

// SetNoOut keeps Ceph from marking the OSD out when it has been down for ten minutes.
func (c Client) SetNoOut(ctx context.Context, id int) error {
	return c.command(ctx, "osd", "set-group", "noout", Name(id))
}

// UnsetNoOut reverses SetNoOut.
func (c Client) UnsetNoOut(ctx context.Context, id int) error {
	return c.command(ctx, "osd", "unset-group", "noout", Name(id))
}

// RemoveKey deletes the OSD's cephx key if it exists.
func (c Client) RemoveKey(ctx context.Context, id int) error {
	return c.command(ctx, "auth", "rm", Name(id))
}

// LUKSKey returns the passphrase of the encrypted OSD with the given UUID.
func (c Client) LUKSKey(ctx context.Context, uuid string) ([]byte, error) {
	return c(ctx, "config-key", "get", luksKey(uuid))
}

func luksKey(uuid string) string { return "dm-crypt/osd/" + uuid + "/luks" }

// KeptKey returns the name of the config-key that keeps an OSD's passphrase beyond its destroy.
func KeptKey(uuid string) string { return "holdfast/" + luksKey(uuid) }

// DropKeptKey deletes the KeptKey if it exists.
func (c Client) DropKeptKey(ctx context.Context, uuid string) error {
	return c.command(ctx, "config-key", "rm", KeptKey(uuid))
}
