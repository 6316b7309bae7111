// Package volumecheck compares the files on existing volumes with the spec of a Garage node that has never started.
// Garage itself starts empty, and reports no error, if it is given another engine or directory. The check only reads.
package volumecheck

import (
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

const (
	// Task is the operator subcommand that runs the check. Its argument is an encoded Request.
	Task = "check-volumes"
	// WayIn is the advice for an installation that cannot be taken over while it runs.
	WayIn = "To keep the data of any existing Garage, stop it and reuse its volumes " +
		"(https://github.com/holdfast-dev/holdfast/blob/main/docs/how-to/garage-takeover.md#reuse-existing-volumes)"
)

// A Disk is a directory that the node would use.
type Disk struct {
	// Field is the path of the GarageNode field that declares it.
	Field   string `json:"field"`
	PVC     string `json:"pvc,omitempty"`
	SubPath string `json:"subPath,omitempty"`
	// Root is where the PVC is mounted. It is "" for a volume that is yet to be created.
	Root string `json:"root,omitempty"`
}

// A Request has the settings with which the node would start.
type Request struct {
	Engine  string `json:"engine"`
	Factor  int32  `json:"factor"`
	Gateway bool   `json:"gateway,omitempty"`
	// HasLayout is true if the cluster already runs with its engine and factor.
	HasLayout bool `json:"hasLayout,omitempty"`
	// Disks has the metadata directory, and then the data directories.
	Disks []Disk `json:"disks"`
	// Partial is true if a volume may be filled later, so that the absence of files shows nothing.
	Partial bool `json:"partial,omitempty"`
	// Converted is true if the user has converted the database to Engine. The original may then lie beside it.
	Converted bool `json:"converted,omitempty"`
	// Writable is true if the check has the same access as Garage. Only then is a lack of permission a mismatch.
	Writable bool `json:"writable,omitempty"`
}

// Args returns the command line that runs the check.
func (r Request) Args() []string {
	encoded, _ := json.Marshal(r) // cannot fail for strings and numbers
	return []string{Task, string(encoded)}
}

// A Result is the output of the Task.
type Result struct {
	Mismatch

	// NodeID is that of the node on the volumes, or "" if they have none or its key is unreadable.
	NodeID string `json:"nodeID,omitempty"`
}

// A Mismatch is why a node must not start. The zero value means that it can.
type Mismatch struct {
	Cause string `json:"cause,omitempty"`
	// Edit is the change of the spec that ends the mismatch, and Repair that of the volumes. One may be "".
	Edit   string `json:"edit,omitempty"`
	Repair string `json:"repair,omitempty"`
}

// Run checks an encoded Request, and returns the encoded Result.
func Run(argument string) (string, error) {
	var request Request
	if err := json.Unmarshal([]byte(argument), &request); err != nil {
		return "", err
	}
	mismatch, err := request.Check()
	if err != nil {
		return "", err
	}

	key, _ := request.publicKey() // Check has judged the error
	encoded, err := json.Marshal(Result{Mismatch: mismatch, NodeID: hex.EncodeToString(key)})
	return string(encoded), err
}

// Check returns the first mismatch. It returns an error if a volume cannot be read.
func (r Request) Check() (Mismatch, error) {
	if len(r.Disks) == 0 {
		return Mismatch{}, errors.New("the request has no metadata directory")
	}

	checks := []func() (Mismatch, error){
		r.checkMetadata, r.checkUnlocked, r.checkLayout, r.checkEngine, r.checkData, r.checkAccess,
	}
	for _, check := range checks {
		mismatch, err := check()
		denied, isAboutFile := errors.AsType[*fs.PathError](err)
		switch {
		case isAboutFile && errors.Is(err, fs.ErrPermission):
			if r.Writable {
				return r.describeDenial(denied.Path), nil
			}
		case err != nil || mismatch != Mismatch{}:
			return mismatch, err
		}
	}
	return Mismatch{}, nil
}

func (r Request) metadata() Disk { return r.Disks[0] }
func (r Request) data() []Disk   { return r.Disks[1:] }

// publicKey returns the second half of the node's key, or nil if it has no valid one.
func (r Request) publicKey() ([]byte, error) {
	key, err := r.metadata().read(keyFile)
	if len(key) != ed25519.PrivateKeySize {
		return nil, err
	}
	return key[ed25519.SeedSize:], nil
}

// checkMetadata looks for the node elsewhere on its volumes if the metadata directory has none.
func (r Request) checkMetadata() (Mismatch, error) {
	names, err := r.metadata().list()
	if err != nil || slices.Contains(names, keyFile) {
		return Mismatch{}, err
	}
	if len(enginesIn(names)) > 0 {
		if layout, err := r.metadata().read(layoutFile); len(layout) == 0 {
			return Mismatch{}, err // the node has never had a role, and its empty key may have been discarded
		}
		return Mismatch{
			Cause:  fmt.Sprintf("%s has a database, but no %s", r.metadata(), keyFile),
			Repair: "Restore that file, which is the node's identity",
		}, nil
	}

	// An empty directory beside other nodes shows that the user has prepared it for a new one.
	isPrepared := r.metadata().SubPath != "" && r.metadata().has(".") && len(names) == 0
	hasBlocks := func(d Disk) bool { return d.has(markerFile) }
	isUnused := func(d Disk) bool { return d.Root == "" || (d.has(".") && !hasBlocks(d)) }
	if isPrepared && lists.All(r.data(), isUnused) {
		return Mismatch{}, nil
	}

	const forNewNode = "For a new node without that data, create and use empty directories"
	cause := r.metadata().Field + " has no Garage node, but "
	if found := search(r.Disks, func(d Disk) bool { return d.has(keyFile) }); len(found) > 0 {
		return Mismatch{
			Cause:  cause + "PVC " + found[0].PVC + " has one elsewhere",
			Edit:   "Set " + r.metadata().Field + " to " + oneOf(found),
			Repair: forNewNode,
		}, nil
	}
	if found := search(r.Disks, hasBlocks); len(found) > 0 && !r.Partial {
		return Mismatch{
			Cause:  cause + found[0].String() + " has the blocks of one",
			Edit:   "Set " + r.metadata().Field + " to the volume with its metadata_dir",
			Repair: forNewNode,
		}, nil
	}

	// The search misses directories that are hidden, unreadable or too deep.
	others, err := Disk{Root: r.metadata().Root}.list()
	isEmpty := lists.All(others, func(name string) bool { return name == "lost+found" })
	if isEmpty || r.metadata().has(".") {
		return Mismatch{}, err
	}
	return Mismatch{
		Cause:  r.metadata().String() + " does not exist, and the PVC has other contents",
		Edit:   "Correct the subPath of " + r.metadata().Field,
		Repair: forNewNode,
	}, nil
}

// clusterEdit returns the advice to change a setting of the GarageCluster, unless its other nodes depend on that.
func (r Request) clusterEdit(field string, value any) string {
	if r.HasLayout {
		return "Use the volumes of a node of this cluster, or give this node a GarageCluster of its own"
	}
	return fmt.Sprintf("Set %s of the GarageCluster to %v", field, value)
}

// checkUnlocked finds a Garage that reaches the directory without the PVC, as through a hostPath or NFS volume.
func (r Request) checkUnlocked() (Mismatch, error) {
	for _, name := range []string{"db.lmdb/lock.mdb", "db.sqlite"} {
		if r.metadata().has(name) && isLocked(r.metadata().path(name)) {
			return Mismatch{
				Cause:  "another process has opened the database in " + r.metadata().String(),
				Repair: "Stop the Garage that uses it",
			}, nil
		}
	}
	return Mismatch{}, nil
}

func (r Request) checkLayout() (Mismatch, error) {
	content, err := r.metadata().read(layoutFile)
	if err != nil || len(content) == 0 {
		return Mismatch{}, err
	}

	layout, valid := decodeLayout(content)
	switch {
	case !valid:
		return Mismatch{
			Cause: fmt.Sprintf("%s in %s is not in the format of Garage 1 and 2", layoutFile, r.metadata()),
			Repair: "Upgrade an older Garage one major version at a time, and apply a layout with it. " +
				"If the file is damaged, delete it",
		}, nil
	case layout.Factor != r.Factor:
		return Mismatch{
			Cause: fmt.Sprintf("%s was written with the replication factor %d, but the cluster has %d",
				r.metadata(), layout.Factor, r.Factor),
			Edit: r.clusterEdit("spec.replication.factor", layout.Factor),
		}, nil
	case !r.Gateway:
		return Mismatch{}, nil
	}

	key, err := r.publicKey()
	if err != nil || !layout.storesOn(key) {
		return Mismatch{}, err
	}
	return Mismatch{
		Cause: r.metadata().String() + " belongs to a storage node, but the GarageNode is a gateway",
		Edit:  "Recreate the GarageNode without spec.gateway, and with its data volumes",
	}, nil
}

// checkConverted requires a database of the new engine, and that Garage has not used another one since.
func (r Request) checkConverted() (Mismatch, error) {
	// closeTime allows for SQLite, which writes its log to the database when garage convert-db closes it.
	const closeTime = time.Minute

	names, err := r.metadata().list()
	if err != nil {
		return Mismatch{}, err
	}

	converted := r.metadata().lastWritten(r.Engine)
	for _, engine := range enginesIn(names) {
		if r.metadata().lastWritten(engine).After(converted.Add(closeTime)) {
			return Mismatch{
				Cause: fmt.Sprintf("%s has no db.%s that is as new as its db.%s", r.metadata(), r.Engine, engine),
				Edit:  r.clusterEdit("spec.database.engine", engine),
				Repair: fmt.Sprintf("To convert that database, remove any older db.%s, run garage convert-db there",
					r.Engine),
			}, nil
		}
	}
	if converted.IsZero() {
		return Mismatch{Cause: r.metadata().String() + " has no database", Repair: "Restore db." + r.Engine + " there"}, nil
	}
	return Mismatch{}, nil
}

func (r Request) checkEngine() (Mismatch, error) {
	if r.Converted {
		return r.checkConverted()
	}

	names, err := r.metadata().list()
	engines := enginesIn(names)
	switch {
	case len(engines) > 1:
		return Mismatch{
			Cause:  fmt.Sprintf("%s has several databases: db.%s", r.metadata(), strings.Join(engines, ", db.")),
			Repair: "Keep the one that Garage used last or that you have converted to, and move the others away",
		}, nil
	case len(engines) == 1 && engines[0] != r.Engine:
		return Mismatch{
			Cause: fmt.Sprintf("%s was written with the database engine %s, but the cluster has %s",
				r.metadata(), engines[0], r.Engine),
			Edit:   r.clusterEdit("spec.database.engine", engines[0]),
			Repair: "If the nodes have different engines, convert this one with garage convert-db, move the original away",
		}, nil
	case len(engines) == 0 && slices.Contains(names, layoutFile) && r.Factor == 1 && !r.Gateway:
		return Mismatch{
			Cause:  r.metadata().String() + " has a node without a database, and no other replica can refill it",
			Repair: "Restore db.lmdb, db.sqlite or db.fjall there",
		}, nil
	}
	return Mismatch{}, err
}

// checkData requires exactly the data directories that the node has used. Garage compares their markers only at
// unchanged mount paths, and forgets the others.
func (r Request) checkData() (Mismatch, error) {
	content, err := r.metadata().read(dataLayoutFile)
	markers := decodeMarkers(content)
	if err != nil || len(markers) == 0 || r.Gateway {
		return Mismatch{}, err
	}

	var present []string
	for _, disk := range r.data() {
		marker, err := disk.read(markerFile)
		if err != nil {
			return Mismatch{}, err
		}
		present = append(present, string(marker))
	}

	for _, former := range slices.Sorted(maps.Keys(markers)) {
		if !slices.Contains(present, markers[former]) && !r.Partial {
			return r.describeMissing(former, markers), nil
		}
	}
	for i, disk := range r.data() {
		if present[i] != "" && !slices.Contains(slices.Collect(maps.Values(markers)), present[i]) {
			return Mismatch{
				Cause:  disk.String() + " has the blocks of another node",
				Edit:   "Correct " + disk.Field,
				Repair: "If no other node needs them, delete the file " + markerFile + " there",
			}, nil
		}
	}
	return Mismatch{}, nil
}

// describeMissing returns the mismatch for a data directory that was mounted at the former path.
func (r Request) describeMissing(former string, markers map[string]string) Mismatch {
	cause := "the spec lacks the blocks that the node stored in " + former
	edit := "Set spec.storage.data to "
	if len(markers) > 1 || len(r.data()) > 1 {
		edit = "Give spec.storage.dataPaths an entry with "
	}

	found := search(r.Disks, func(d Disk) bool {
		marker, _ := d.read(markerFile) // an unreadable one is not found
		return string(marker) == markers[former]
	})
	if len(found) == 1 && found[0].isNestedWith(r.metadata()) {
		return Mismatch{
			Cause: cause + ", which overlap its metadata",
			Repair: fmt.Sprintf("Move %s and the directories with two hexadecimal digits from %s to a subPath beside "+
				"the metadata", markerFile, found[0]),
		}
	}
	if len(found) > 0 {
		return Mismatch{Cause: cause, Edit: edit + oneOf(found)}
	}
	return Mismatch{
		Cause: cause, Edit: edit + "the existingClaim and subPath of that directory",
		Repair: fmt.Sprintf("If it is lost for good, delete the file %s in %s", dataLayoutFile, r.metadata()),
	}
}

// checkAccess finds the files that Garage could not change. With an unwritable data directory it would start, and fail
// every upload. An fsGroup has no effect on most NFS and hostPath volumes.
func (r Request) checkAccess() (Mismatch, error) {
	if !r.Writable {
		return Mismatch{}, nil
	}
	if _, err := r.metadata().read(keyFile); err != nil {
		return Mismatch{}, err
	}

	for _, disk := range r.Disks {
		for _, path := range disk.writtenPaths() {
			if err := checkWritable(path); err != nil {
				return Mismatch{}, &fs.PathError{Op: "write", Path: path, Err: err}
			}
		}
	}
	return Mismatch{}, nil
}

func (r Request) describeDenial(path string) Mismatch {
	disk := lists.FirstOrZero(r.Disks, func(d Disk) bool {
		return d.Root != "" && strings.HasPrefix(path+"/", d.Root+"/")
	})
	name, _ := filepath.Rel(disk.Root, path)
	mismatch := Mismatch{
		Cause:  fmt.Sprintf("Garage runs as user %d, who is denied %q on PVC %s", os.Getuid(), name, disk.PVC),
		Repair: fmt.Sprintf("Give that user access to Garage's directories, as with chown -R %d", os.Getuid()),
	}
	if user, group, known := ownerOf(path); known && user != os.Getuid() {
		mismatch.Edit = fmt.Sprintf("To run as the owner, set runAsUser %d, runAsGroup %d and fsGroup %[2]d in "+
			"spec.securityContext of the GarageNode", user, group)
	}
	return mismatch
}
