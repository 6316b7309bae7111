package natsload

import (
	"reflect"
	"slices"
	"testing"
)

// changesOf applies random edits in a row, and returns the names of the fields that took a new value and of those that
// returned to an earlier one.
func changesOf[Config any](config Config, edits []edit[Config]) (changed, returned map[string]bool) {
	changed = map[string]bool{}
	returned = map[string]bool{}
	choose := chooser{generator: newRandom(1, 1), subject: "orders", origin: "origin"}
	earlier := map[string][]string{}

	for range 2000 {
		before := config
		pick(choose.generator, edits...).apply(&config, choose)

		for _, field := range reflect.VisibleFields(reflect.TypeOf(config)) {
			was := valueOf(before, field.Name)
			is := valueOf(config, field.Name)
			if was == is {
				continue
			}
			changed[field.Name] = true
			returned[field.Name] = returned[field.Name] || slices.Contains(earlier[field.Name], is)
			earlier[field.Name] = append(earlier[field.Name], was)
		}
	}
	return changed, returned
}

func valueOf(config any, field string) string {
	value := reflect.ValueOf(config).FieldByName(field)
	if value.Kind() == reflect.Slice && value.Len() == 0 {
		value = reflect.Zero(value.Type())
	}
	return fieldsOf(map[string]any{field: value.Interface()})[field]
}

// expectEdits fails for a field that the edits do not change in both directions, unless it is listed.
func expectEdits[Config any](t *testing.T, edits []edit[Config], oneWay, elsewhere []string) {
	t.Helper()
	var config Config
	changed, returned := changesOf(config, edits)

	for _, field := range reflect.VisibleFields(reflect.TypeOf(config)) {
		switch {
		case slices.Contains(elsewhere, field.Name):
		case !changed[field.Name]:
			t.Errorf("no edit changes %s", field.Name)
		case !returned[field.Name] && !slices.Contains(oneWay, field.Name):
			t.Errorf("no edit changes %s back", field.Name)
		}
	}
}

func TestEveryEditableStreamSettingChangesBothWays(t *testing.T) {
	oneWay := []string{"Sealed", "DenyDelete", "DenyPurge", "AllowMsgTTL", "AllowMsgSchedules"}
	immutable := []string{"Name", "Storage", "FirstSeq", "Template", "AllowMsgCounter", "PersistMode"}
	inOneProfile := []string{"Replicas", "Mirror"}
	expectEdits(t, streamEdits, oneWay, slices.Concat(immutable, inOneProfile))
}

func TestEveryEditableConsumerSettingChangesBothWays(t *testing.T) {
	immutable := []string{
		"Name", "Durable", "DeliverPolicy", "OptStartSeq", "OptStartTime", "AckPolicy", "ReplayPolicy", "MaxWaiting",
		"MemoryStorage", "FlowControl", "IdleHeartbeat",
	}
	const hasOwnRequest = "PauseUntil"
	edits := slices.Concat(consumerEdits, pullEdits, pushEdits, []edit[consumerConfig]{consumerReplicas})
	expectEdits(t, edits, nil, append(immutable, hasOwnRequest))
}
