package inventory

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// Garage says how to reach a Garage cluster.
type Garage struct {
	// Admin and S3 are the base URLs of the two APIs, and Token is the admin token.
	Admin, S3, Token string
	// Region defaults to "garage", and Client to http.DefaultClient.
	Region string
	Client *http.Client
}

type garageKey struct {
	AccessKeyID, SecretAccessKey string
	Expiration                   *time.Time
	Permissions                  struct{ CreateBucket bool }
	Buckets                      []struct {
		ID                          string
		GlobalAliases, LocalAliases []string
		Permissions                 struct{ Read, Write, Owner bool }
	}
}

// bucketSettings are reported by the Admin API. It has the rules only from Garage 2.3.
type bucketSettings struct {
	GlobalAliases                                    []string
	WebsiteAccess                                    bool
	WebsiteConfig, Quotas, CORSRules, LifecycleRules any
}

// AddGarage adds the keys with their secrets and permissions, and the buckets with their settings and objects. It
// leaves out expired keys, which can do nothing. A bucket with objects needs a key that may read it.
func (inv Inventory) AddGarage(ctx context.Context, g Garage) error {
	keys, err := g.keys(ctx)
	if err != nil {
		return err
	}

	readers := map[string]garageKey{} // by bucket ID
	for _, key := range keys {
		path := "garage/key/" + key.AccessKeyID
		inv[path+"/secret"] = fmt.Sprintf("%x", sha256.Sum256([]byte(key.SecretAccessKey)))
		inv[path+"/settings"] = fmt.Sprintf("%+v, expires at %v", key.Permissions, key.Expiration)
		for _, bucket := range key.Buckets {
			access := fmt.Sprintf("%+v, with the aliases %v", bucket.Permissions, bucket.LocalAliases)
			inv[path+"/bucket/"+bucketName(bucket.GlobalAliases, bucket.ID)+"/access"] = access
			if bucket.Permissions.Read {
				readers[bucket.ID] = key
			}
		}
	}

	var buckets []struct{ ID string }
	if err := g.get(ctx, "ListBuckets", &buckets); err != nil {
		return err
	}
	for _, bucket := range buckets {
		if err := inv.addBucket(ctx, g, bucket.ID, readers[bucket.ID]); err != nil {
			return fmt.Errorf("bucket %s: %w", bucket.ID, err)
		}
	}
	return nil
}

// bucketName prefers an alias, because a restored bucket has a new ID.
func bucketName(globalAliases []string, id string) string {
	if len(globalAliases) == 0 {
		return id
	}
	return slices.Min(globalAliases)
}

func (inv Inventory) addBucket(ctx context.Context, g Garage, id string, reader garageKey) error {
	var bucket struct {
		bucketSettings
		Objects int64
	}
	if err := g.get(ctx, "GetBucketInfo?id="+id, &bucket); err != nil {
		return err
	}
	slices.Sort(bucket.GlobalAliases)
	name := bucketName(bucket.GlobalAliases, id)
	if err := inv.set("garage/bucket/"+name+"/settings", bucket.bucketSettings); err != nil {
		return err
	}

	if reader.AccessKeyID != "" {
		return inv.addObjects(ctx, g.s3(reader), name)
	}
	if bucket.Objects > 0 {
		return fmt.Errorf("no key may read its %d objects", bucket.Objects)
	}
	return nil
}

func (inv Inventory) addObjects(ctx context.Context, client *s3.Client, bucket string) error {
	pages := s3.NewListObjectsV2Paginator(client, &s3.ListObjectsV2Input{Bucket: &bucket})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return err
		}
		for _, listed := range page.Contents {
			description, err := describeObject(ctx, client, bucket, *listed.Key)
			if err != nil {
				return fmt.Errorf("object %s: %w", *listed.Key, err)
			}
			inv["garage/bucket/"+bucket+"/"+*listed.Key+"/object"] = description
		}
	}
	return nil
}

func describeObject(ctx context.Context, client *s3.Client, bucket, key string) (string, error) {
	object, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &key})
	if err != nil {
		return "", err
	}
	defer object.Body.Close()

	hash := sha256.New()
	size, err := io.Copy(hash, object.Body)
	headers := aws.ToStringSlice([]*string{
		object.ContentType, object.ContentEncoding, object.ContentLanguage, object.ContentDisposition,
		object.CacheControl, object.ExpiresString, object.WebsiteRedirectLocation,
	})
	return fmt.Sprintf("%d bytes with the hash %x, headers %q and metadata %v",
		size, hash.Sum(nil), headers, object.Metadata), err
}

// keys returns the keys that have not expired.
func (g Garage) keys(ctx context.Context) ([]garageKey, error) {
	var listed []struct {
		ID      string
		Expired bool
	}
	if err := g.get(ctx, "ListKeys", &listed); err != nil {
		return nil, err
	}

	var keys []garageKey
	for _, entry := range listed {
		if entry.Expired {
			continue
		}
		var key garageKey
		if err := g.get(ctx, "GetKeyInfo?showSecretKey=true&id="+entry.ID, &key); err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func (g Garage) s3(key garageKey) *s3.Client {
	return s3.New(s3.Options{
		BaseEndpoint: &g.S3, Region: cmp.Or(g.Region, "garage"), UsePathStyle: true,
		HTTPClient:  cmp.Or(g.Client, http.DefaultClient),
		Credentials: credentials.NewStaticCredentialsProvider(key.AccessKeyID, key.SecretAccessKey, ""),
	})
}

func (g Garage) get(ctx context.Context, endpoint string, into any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, g.Admin+"/v2/"+endpoint, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(g.Token))
	reply, err := cmp.Or(g.Client, http.DefaultClient).Do(request)
	if err != nil {
		return err
	}
	defer reply.Body.Close()

	if reply.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", endpoint, reply.Status)
	}
	return json.NewDecoder(reply.Body).Decode(into)
}
