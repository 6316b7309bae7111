package lostnode

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
)

func TestRoleWithoutGarageNode(t *testing.T) {
	onCluster := func(key string, i int) change {
		return func(in *Input) { metav1.SetMetaDataAnnotation(&in.Cluster.ObjectMeta, key, string(id(i))) }
	}
	recordedID := func(id adminapi.NodeID) change {
		return func(in *Input) { in.Nodes[2].GarageNode.Status.NodeID = string(id) }
	}
	tagged := views(func(p *observe.Process) {
		p.Layout.Roles[2].Role = adminapi.Role{
			Zone: "a", Capacity: adminapi.Bytes(1024), Tags: []string{"cluster:g/ns", "tier:storage", "n2-0"},
		}
	})

	federated := func(zone string) change {
		return func(in *Input) {
			in.Cluster.Spec.Zone = zone
			in.Cluster.Spec.RemoteClusters = []v1beta2.RemoteCluster{{Name: "a", Zone: "a"}, {Name: "b", Zone: "b"}}
		}
	}

	foreign := views(func(p *observe.Process) { p.Layout.Roles[2].Tags = []string{"cluster:other/far"} })
	declared := onCluster(v1beta2.AnnotationRemoveLostRole, 2)
	longDown := unseenFor(600)
	gone := all(tagged, down, deleted)

	starting := all(tagged, down, recordedID(""))
	replaced := all(tagged, down, recordedID(id(7)), runsAs(7))
	const nothing, accept = `\[\] \[\]`, `\[AcceptRole\] \[\]`
	const command = `.*kubectl annotate garagecluster g -n ns --overwrite \S+/remove-lost-role=(a2){32}`

	expectDecisions(t, map[string]decideCase{
		"runs elsewhere":  {change: all(tagged, silent("n2"), deleted), want: nothing},
		"briefly down":    {change: gone, want: nothing},
		"long down":       {change: all(gone, longDown), want: nothing + " NodeUnreachable: " + command},
		"replaced":        {change: replaced, want: nothing + " MetadataVolumeLost: " + command},
		"still starting":  {change: starting, want: nothing},
		"of this site":    {change: all(gone, longDown, federated("a")), want: nothing + " NodeUnreachable: .*"},
		"of another site": {change: all(gone, longDown, federated("b")), want: nothing},
		"of another GarageCluster": {
			change: all(gone, foreign, longDown),
			want:   nothing + " NodeUnreachable: .*GarageCluster other of namespace far" + command,
		},

		"accept":                    {change: all(gone, declared), want: accept},
		"accept a replaced one":     {change: all(replaced, declared), want: accept},
		"declared while it starts":  {change: all(starting, declared), want: blocked + "n2 is starting.*"},
		"never starts":              {change: all(starting, declared, longDown), want: accept},
		"declared but up":           {change: all(tagged, silent("n2"), deleted, declared), want: blocked + "as up.*"},
		"declared with a node":      {change: all(tagged, down, declared), want: blocked + "declare n2 lost instead.*"},
		"declared for another site": {change: all(gone, declared, federated("b")), want: blocked + "no member reports.*"},
		"no witness": {
			change: all(gone, declared, silent("n0"), silent("n1")),
			want:   blocked + "no member reports.*",
		},
		"declared before it ran": {
			change: all(gone, declared, onCluster(v1beta2.AnnotationLostSourceRefused, 2)),
			want:   blocked + command + ` \S+/lost-source-refused-`,
		},

		"node deleted before the request": {
			change: all(gone, recorded(2, v1beta2.RecoveryFencing)),
			want:   `\[\] \[WaitingForRoleRemoval\] ` + command,
		},
		"request that was refused earlier": {
			change: all(gone, recorded(2, v1beta2.RecoveryFencing), declared, onCluster(v1beta2.AnnotationLostSourceRefused, 2)),
			want:   `\[\] \[WaitingForRoleRemoval\] ` + command + ` \S+/lost-source-refused-`,
		},
		"later request": {
			change: all(gone, recorded(2, v1beta2.RecoveryFencing), declared),
			want:   `\[\] \[RemovingRole\] .*`,
		},
	})
}
