package agent

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// A ReleaseRequest closes the dm-crypt mappings of a stopped OSD. It changes nothing on disk, and fails if a mapping
// is in use.
type ReleaseRequest struct {
	// OSDUUIDs identify the data volumes, which ceph-volume names after them.
	OSDUUIDs []string `json:"osdUUIDs"`
	// DB is the LVM UUID of the DB volume, if any.
	DB string `json:"db,omitempty"`
	// Deactivate also deactivates the data volumes, so that the kernel can reuse the disk's name. The OSD cannot start
	// afterwards.
	Deactivate bool `json:"deactivate,omitempty"`
}

// A mapping is a device-mapper device. Unlike LVM metadata, it remains visible when its disk is dead or removed.
type mapping struct {
	name, uuid, device, backing string
	open                        bool
}

func (m mapping) isVolume(lvmUUID string) bool {
	return lvmUUID != "" && strings.HasPrefix(m.uuid, "LVM-") &&
		strings.HasSuffix(m.uuid, strings.ReplaceAll(lvmUUID, "-", ""))
}

func (m mapping) isDataOf(osdUUID string) bool {
	return strings.HasSuffix(m.name, strings.ReplaceAll("osd-block-"+osdUUID, "-", "--"))
}

func (h host) mappings(ctx context.Context) ([]mapping, error) {
	// Devices are listed by number, because dmsetup fails if it cannot find the name of a removed disk.
	out, err := h.run(ctx, "dmsetup", "info", "--columns", "--noheadings", "--separator", "|",
		"--options", "name,uuid,major,minor,devnos_used,open")
	if err != nil {
		return nil, err
	}
	if strings.HasPrefix(string(out), "No devices found") {
		return nil, nil
	}

	const columns = 6 // as in --options
	var found []mapping
	for line := range strings.Lines(string(out)) {
		f := strings.Split(strings.TrimSpace(line), "|")
		if len(f) != columns {
			return nil, fmt.Errorf("unexpected output of dmsetup: %q", line)
		}
		found = append(found, mapping{name: f[0], uuid: f[1], device: f[2] + ":" + f[3], backing: f[4], open: f[5] != "0"})
	}
	return found, nil
}

func (h host) release(ctx context.Context, request ReleaseRequest) error {
	all, err := h.mappings(ctx)
	if err != nil {
		return err
	}

	// Unlike cryptsetup and lvchange, dmsetup does not read the disk.
	for _, name := range request.targets(all) {
		if _, err := h.run(ctx, "dmsetup", "remove", "--retry", name); err != nil {
			return err
		}
	}
	return nil
}

// targets returns the names of the mappings to remove, in order.
func (r ReleaseRequest) targets(all []mapping) (names []string) {
	for _, volume := range all {
		isData := slices.ContainsFunc(r.OSDUUIDs, volume.isDataOf)
		if !isData && !volume.isVolume(r.DB) {
			continue
		}
		for _, m := range all {
			if strings.HasPrefix(m.uuid, "CRYPT-") && m.backing == volume.device {
				names = append(names, m.name)
			}
		}
		if isData && r.Deactivate {
			names = append(names, volume.name)
		}
	}
	return names
}
