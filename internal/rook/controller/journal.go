package controller

import (
	"context"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/jobs"
	"github.com/holdfast-dev/holdfast/internal/rook/replace"
)

// JournalName is the name of the ConfigMap with a namespace's records. It exists only during replacements.
const JournalName = "osd-replace-journal"

// A journal keeps all records in one object, so that its resourceVersion prevents two leaders from assigning one disk
// to two OSDs.
type journal struct {
	client  client.Writer
	object  *corev1.ConfigMap
	records map[int]replace.Record
}

func emptyJournal(namespace string) *corev1.ConfigMap {
	return &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{
		Namespace: namespace,
		Name:      JournalName,
		Labels:    map[string]string{jobs.LabelComponent: "journal"},
	}}
}

func loadJournal(ctx context.Context, live client.Reader, writer client.Writer, namespace string) (*journal, error) {
	j := &journal{client: writer, object: emptyJournal(namespace), records: map[int]replace.Record{}}
	if err := live.Get(ctx, client.ObjectKeyFromObject(j.object), j.object); err != nil {
		j.object = emptyJournal(namespace)
		return j, client.IgnoreNotFound(err)
	}

	for key, text := range j.object.Data {
		var record replace.Record
		if err := json.Unmarshal([]byte(text), &record); err != nil {
			return nil, fmt.Errorf("key %s of ConfigMap %s is invalid, remove it to rebuild it: %w", key, JournalName, err)
		}
		j.records[record.OSD] = record
	}
	return j, nil
}

// save writes the record if it has changed, and reports whether it had.
func (j *journal) save(ctx context.Context, record replace.Record) (bool, error) {
	encoded, err := json.Marshal(record)
	if err != nil {
		return false, err
	}
	if j.object.Data[ceph.Name(record.OSD)] == string(encoded) {
		return false, nil
	}

	next := j.object.DeepCopy()
	if next.Data == nil {
		next.Data = map[string]string{}
	}

	next.Data[ceph.Name(record.OSD)] = string(encoded)
	if err := j.write(ctx, next); err != nil {
		return false, err
	}
	j.records[record.OSD] = record
	return true, nil
}

func (j *journal) forget(ctx context.Context, id int) error {
	next := j.object.DeepCopy()
	delete(next.Data, ceph.Name(id))
	if err := j.write(ctx, next); err != nil {
		return err
	}
	delete(j.records, id)
	return nil
}

// write creates or updates the ConfigMap, or deletes it if it has no records left.
func (j *journal) write(ctx context.Context, next *corev1.ConfigMap) (err error) {
	switch {
	case next.ResourceVersion == "":
		err = j.client.Create(ctx, next)
	case len(next.Data) > 0:
		err = j.client.Update(ctx, next)
	default:
		err = j.client.Delete(ctx, next, client.Preconditions{UID: &next.UID, ResourceVersion: &next.ResourceVersion})
		next = emptyJournal(next.Namespace)
	}
	if err != nil {
		return fmt.Errorf("writing the journal: %w", err)
	}

	j.object = next
	return nil
}
