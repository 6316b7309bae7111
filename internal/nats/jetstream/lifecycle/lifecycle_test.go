package lifecycle

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
)

func TestDecide(t *testing.T) {
	const adopt, either = v1beta1.AdoptionAdopt, v1beta1.AdoptionAdoptOrCreate
	owned := v1beta1.ResourceStatus{Ownership: v1beta1.Ownership{UID: "me"}, Server: v1beta1.ServerStatus{Created: "t1"}}
	used, empty := owned, owned
	used.Server.HadMessages, empty.Server.HadMessages = new(true), new(false)
	do := func(action Action) Plan { return Plan{Action: action} }
	block := func(reason string) Plan { return Plan{Reason: reason} }
	replacement := &Object{Created: "t2"}
	changed := &Object{Owner: "me", ImmutableChange: true}
	for name, c := range map[string]struct {
		in   Input
		want Plan
	}{
		"new":                     {Input{}, do(Create)},
		"new under AdoptOrCreate": {Input{Adoption: either}, do(Create)},
		"nothing to adopt":        {Input{Adoption: adopt, MayRecreate: true}, block("NotFound")},
		"adopted and gone":        {Input{Adoption: adopt, Status: owned}, block("NotFound")},
		"interrupted recreation":  {Input{Adoption: adopt, Status: owned, MayRecreate: true}, do(Create)},
		"unused and gone":         {Input{Status: owned}, do(Create)},
		"empty and gone":          {Input{Status: empty}, do(Create)},
		"used and gone":           {Input{Status: used}, block("DataLossSuspected")},
		"earlier loss accepted":   {Input{Status: used, AcceptedLoss: "t0"}, block("DataLossSuspected")},
		"loss accepted":           {Input{Status: used, AcceptedLoss: "t1", Adoption: adopt}, do(Create)},

		"used and replaced":   {Input{Status: used, Adoption: either, Object: replacement}, block("DataLossSuspected")},
		"replaced by a rival": {Input{Status: used, Object: &Object{Owner: "x", Created: "t2"}}, block("DataLossSuspected")},
		"replacement adopted": {Input{Status: used, AcceptedLoss: "t1", Adoption: either, Object: replacement}, do(Update)},
		"replacement refused": {Input{Status: used, AcceptedLoss: "t1", Object: replacement}, block("ExistsUnowned")},
		"restored":            {Input{Status: used, Object: &Object{Owner: "me", Created: "t2"}}, do(Update)},
		"used and unmarked":   {Input{Status: used, Object: &Object{Created: "t1"}}, do(Update)},

		"marker only":        {Input{Adoption: adopt, Object: &Object{Owner: "me", OwnerExists: true}}, do(Update)},
		"marker removed":     {Input{Status: owned, Object: &Object{Created: "t1"}}, do(Update)},
		"replaced":           {Input{Status: owned, Object: &Object{Created: "t2"}}, block("ExistsUnowned")},
		"unowned":            {Input{Object: &Object{}}, block("ExistsUnowned")},
		"orphan under Never": {Input{Object: &Object{Owner: "x"}}, block("ExistsUnowned")},
		"orphan under Adopt": {Input{Adoption: adopt, Object: &Object{Owner: "x", ImmutableChange: true}}, do(Import)},
		"AdoptOrCreate":      {Input{Adoption: either, Object: &Object{}}, do(Update)},
		"other owner":        {Input{Adoption: adopt, Object: &Object{Owner: "x", OwnerExists: true}}, block("OwnedByOther")},
		"unmarked, owned":    {Input{Adoption: adopt, Object: &Object{OwnerExists: true}}, block("OwnedByOther")},
		"not a bucket":       {Input{Adoption: adopt, Object: &Object{WrongLayout: true}}, block("NotABucket")},
		"adopted elsewhere": {
			Input{Adoption: either, Status: owned, Object: &Object{Owner: "x", Created: "t1"}}, block("OwnedByOther"),
		},

		"Adopt differs":    {Input{Adoption: adopt, Object: &Object{Differs: true}}, block("SpecDiffers")},
		"harmless":         {Input{Adoption: either, Object: &Object{Differs: true}}, do(Update)},
		"harmful":          {Input{Adoption: either, Object: &Object{Differs: true, Harmful: true}}, block("SpecDiffers")},
		"later edit":       {Input{Adoption: adopt, Object: &Object{Owner: "me", Differs: true, Harmful: true}}, do(Update)},
		"used, lost":       {Input{Status: used, Adoption: adopt, RecreateOnLoss: true}, do(Create)},
		"unused, lost":     {Input{Status: owned, Adoption: adopt, RecreateOnLoss: true}, do(Create)},
		"never owned":      {Input{Adoption: adopt, RecreateOnLoss: true}, block("NotFound")},
		"client was first": {Input{Status: used, RecreateOnLoss: true, Object: replacement}, block("ExistsUnowned")},

		"immutable change":    {Input{Object: changed}, block("ImmutableField")},
		"recreation allowed":  {Input{MayRecreate: true, Object: changed}, do(Recreate)},
		"recreation unneeded": {Input{MayRecreate: true, Object: &Object{Owner: "me"}}, do(Update)},
		"recreation of an unowned consumer": {
			Input{Adoption: either, MayRecreate: true, Object: &Object{ImmutableChange: true}}, block("ImmutableField"),
		},
	} {
		c.in.UID = "me"
		if got := Decide(c.in); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestMayDelete(t *testing.T) {
	for _, c := range []struct {
		policy     v1beta1.DeletionPolicy
		uid, owner string
		want       bool
	}{
		{"Delete", "me", "me", true}, {"Retain", "me", "me", false}, {"", "me", "me", false},
		{"Delete", "me", "other", false}, {"Delete", "me", "", false}, {"Delete", "", "", false},
	} {
		if got := MayDelete(c.policy, c.uid, c.owner); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
