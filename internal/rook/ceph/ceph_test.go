package ceph_test

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/test/support/cephfake"
)

func recorded(name string) ceph.Client {
	return func(context.Context, ...string) ([]byte, error) { return cephfake.Recording(name) }
}

func printing(output string) ceph.Client {
	return func(context.Context, ...string) ([]byte, error) { return []byte(output), nil }
}

func TestParsesRecordedOutput(t *testing.T) {
	g := gomega.NewWithT(t)
	ctx := t.Context()
	for name, want := range map[string]ceph.Slot{
		"osd-dump":           {Exists: true, Up: true, In: true, UUID: "c3abbca7-ab03-4170-98e7-fe7e8d764d01"},
		"osd-dump-destroyed": {Exists: true, Destroyed: true, UUID: "00000000-0000-0000-0000-000000000000"},
		"osd-dump-claimed":   {Exists: true, New: true, UUID: "23e0895d-4546-48ef-9152-dad331d71912"},
	} {
		g.Expect(recorded(name).OSDMap(ctx)).To(gomega.HaveField("Slots", gomega.HaveKeyWithValue(1, want)))
	}

	g.Expect(recorded("safe").SafeToDestroy(ctx, 1)).To(gomega.BeTrue())
	g.Expect(recorded("safe").SafeToDestroy(ctx, 2)).To(gomega.BeFalse())
	g.Expect(recorded("not-safe").SafeToDestroy(ctx, 1)).To(gomega.BeFalse())
	g.Expect(recorded("pg-stat").Recovery(ctx)).To(gomega.HaveField("Unclean", 0))
	g.Expect(recorded("osd-df").Usage(ctx, 1)).To(
		gomega.Equal(ceph.Usage{ID: 1, Class: "hdd", Weight: 0.005889892578125, PGs: 6, Reweight: 1}))
	g.Expect(recorded("osd-metadata").Metadata(ctx, 1)).To(
		gomega.Equal(ceph.Metadata{ID: 1, Hostname: "node-0", Version: "18.2.7",
			Disk: "loop1", DataPath: "/dev/loop1", Bytes: 6 << 30, Rotational: 1}))
}

func TestScrubbingPGsAreClean(t *testing.T) {
	client := printing(`{"pg_summary":{"num_pg_by_state":[
		{"name":"active+clean+scrubbing","num":1},{"name":"active+remapped+backfilling","num":2}]}}`)
	gomega.NewWithT(t).Expect(client.Recovery(t.Context())).To(gomega.HaveField("Unclean", 2))
}

func TestIncompleteOSDMapIsAnError(t *testing.T) {
	for _, output := range []string{"", "{}", `{"fsid":"a"}`, `{"fsid":"a","osds":[`} {
		if _, err := printing(output).OSDMap(t.Context()); err == nil {
			t.Errorf("%q was accepted", output)
		}
	}
}

func TestPlacementCountsOnlyCompleteReplicas(t *testing.T) {
	g := gomega.NewWithT(t)
	for scenario, want := range map[cephfake.Scenario][]int{
		cephfake.Healthy: {0, 1, 2}, cephfake.Dead: {0, 2}, cephfake.SurvivorBehind: {0}, cephfake.Erasure: {0, 2},
	} {
		placement, err := scenario.Placement(t.Context())
		g.Expect(err).NotTo(gomega.HaveOccurred())
		g.Expect(placement.Pools[len(placement.Pools)-1].PGs).To(
			gomega.HaveEach(gomega.HaveField("Complete", want)), string(scenario))
	}
}

func TestErasureProfileNeedsNoK(t *testing.T) {
	g := gomega.NewWithT(t)
	for entry, want := range map[string]int{`"k":"5"`: 5, `"mapping":"__DD__DD"`: 4, `"other":""`: 7} {
		placement, err := ceph.Client(func(ctx context.Context, args ...string) ([]byte, error) {
			out, err := cephfake.Erasure.Run(ctx, args...)
			out = regexp.MustCompile(`"k":"\d+"`).ReplaceAll(out, []byte(entry))
			return regexp.MustCompile(`"min_size":\d+`).ReplaceAll(out, []byte(`"min_size":7`)), err
		}).Placement(t.Context())
		g.Expect(err).NotTo(gomega.HaveOccurred())
		g.Expect(placement.Pools[len(placement.Pools)-1].K).To(gomega.Equal(want), entry)
	}
}

func TestIncompletePlacementIsAnError(t *testing.T) {
	for _, command := range []string{"pg ls", "osd df", "osd crush dump", "osd dump"} {
		client := ceph.Client(func(ctx context.Context, args ...string) ([]byte, error) {
			if strings.HasPrefix(strings.Join(args, " "), command) {
				return []byte("{}"), nil
			}
			return cephfake.Dead.Run(ctx, args...)
		})
		if _, err := client.Placement(t.Context()); err == nil {
			t.Errorf("an empty answer to %q was accepted", command)
		}
	}
}

func TestNumbersThatAreNotFiniteMatterOnlyWhereTheyAreRead(t *testing.T) {
	g := gomega.NewWithT(t)
	dump, err := cephfake.Recording("osd-dump")
	g.Expect(err).NotTo(gomega.HaveOccurred())
	want, err := recorded("osd-dump").OSDMap(t.Context())
	g.Expect(err).NotTo(gomega.HaveOccurred())
	scores := regexp.MustCompile(`("score_\w+":)[\d.]+`)
	g.Expect(scores.Match(dump)).To(gomega.BeTrue())

	for _, number := range []string{"inf", "-inf", "nan", "-nan", "Infinity", "NaN"} {
		output := scores.ReplaceAllString(string(dump), "${1}"+number)
		g.Expect(printing(output).OSDMap(t.Context())).To(gomega.Equal(want), number)
	}

	g.Expect(printing(`{"nodes":[{"id":1,"device_class":"\":inf,","var":-nan}]}`).Usage(t.Context(), 1)).
		To(gomega.HaveField("Class", `":inf,`))
	_, err = printing(`{"nodes":[{"id":1,"crush_weight":nan}]}`).Usage(t.Context(), 1)
	g.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("crush_weight")))
}
