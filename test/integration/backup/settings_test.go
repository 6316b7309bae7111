//go:build integration

package backup

import (
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// The bucket "site" has a second name, a website, a quota and a key that was allowed by hand. The other bucket has only
// a local alias, like one that an application has created through S3. After the backup, an administrator turns the
// website off, and denies the owner its bucket.
func TestRestoreBringsBackAliasesButGrantsNoAccess(t *testing.T) {
	tier.Exhaustive(t)
	const domain = "www.example.com"
	ctx := t.Context()
	f := startWithBuckets(t, "site")
	f.runController(f.controllerUser(), nil)
	site := must.Return(f.admin.GetBucketByAlias(ctx, "site"))(f)
	must.Return(f.admin.AddBucketAlias(ctx, adminapi.Alias{BucketID: site.ID, Global: domain}))(f)
	site = must.Return(f.admin.UpdateBucket(ctx, site.ID, adminapi.BucketUpdate{
		Website: &adminapi.Website{Enabled: true, IndexDocument: "a"}, Quotas: &adminapi.Quotas{MaxObjects: new(int64(7))},
	}))(f)

	own := must.Return(realgarage.NewBucket(ctx, f.garage, "uploads"))(f)
	ownID := must.Return(f.admin.GetBucketByAlias(ctx, own.Name))(f).ID
	must.Return(f.admin.AddBucketAlias(ctx, adminapi.Alias{BucketID: ownID, KeyID: own.AccessKey, Local: own.Name}))(f)
	must.Return(f.admin.RemoveBucketAlias(ctx, adminapi.Alias{BucketID: ownID, Global: own.Name}))(f)
	f.Must(own.Put(ctx, f.garage, "a", []byte("uploaded")))
	f.create(f.home, backup, "first", "scheduleName: nightly")
	f.finishBackup("first")

	f.Must(f.bucket("site").Delete(ctx, f.garage, "a"))
	f.Must(own.Delete(ctx, f.garage, "a"))
	must.Return(f.admin.UpdateBucket(ctx, site.ID, adminapi.BucketUpdate{Website: &adminapi.Website{}}))(f)
	must.Return(f.admin.DenyBucketKey(ctx, adminapi.PermissionChange{
		BucketID: ownID, KeyID: own.AccessKey, Permissions: adminapi.Permissions{Read: true, Write: true, Owner: true},
	}))(f)
	f.Must(f.admin.DeleteBucket(ctx, site.ID))
	f.Must(f.admin.DeleteBucket(ctx, ownID))
	squatter := must.Return(f.admin.CreateBucket(ctx, domain))(f)

	f.create(f.home, restore, "first", "scheduleName: nightly")
	f.await(f.home, restore, "first", v1alpha1.ReasonDiffers)

	partial := f.restore(f.home, "first")
	f.Expect(partial.Phase).To(gomega.Equal(v1alpha1.PhasePartial))
	f.Expect(partial.Missing).To(gomega.ConsistOf(gomega.HaveField("Problem", gomega.ContainSubstring(domain))))

	f.Must(f.admin.DeleteBucket(ctx, squatter.ID))
	f.create(f.home, restore, "second", "scheduleName: nightly")
	f.await(f.home, restore, "second", v1alpha1.ReasonCompleted)

	restored := must.Return(f.admin.GetBucketByAlias(ctx, domain))(f)
	f.Expect(restored.GlobalAliases).To(gomega.Equal(site.GlobalAliases))
	f.Expect(restored.Website.Enabled).To(gomega.BeFalse())
	f.Expect(restored.Quotas).To(gomega.Equal(site.Quotas))
	f.Expect(restored.Keys).NotTo(gomega.ContainElement(gomega.HaveField("ID", f.vault.AccessKey)))
	f.Expect(must.Return(f.admin.GetKey(ctx, own.AccessKey))(f).Buckets).To(gomega.BeEmpty())
	items := f.restore(f.home, "second").Items
	f.Expect(items).To(gomega.HaveExactElements(
		gomega.HaveField("Problem", gomega.MatchRegexp("the public website .*"+f.vault.AccessKey)),
		gomega.HaveField("Problem", gomega.MatchRegexp(own.AccessKey+`.*read, write, owner, local alias "uploads"`))))

	// These are the guide's commands for access that is still wanted.
	f.garageCLI("bucket", "allow", "--read", "--write", "--owner", items[1].Name, "--key", own.AccessKey)
	f.garageCLI("bucket", "alias", "--local", own.AccessKey, items[1].Name, own.Name)
	f.garageCLI("bucket", "website", "--allow", "--index-document", "a", "site")
	f.Expect(own.Get(ctx, f.garage, "a")).To(gomega.BeEquivalentTo("uploaded"))
	f.Expect(must.Return(f.admin.GetBucketByAlias(ctx, domain))(f).Website).To(gomega.Equal(site.Website))
}
