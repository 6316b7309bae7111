package helmchart

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/hostpath"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

// A setting is the GarageCluster field for a key of garage.toml. convert may be nil, and may return nil for a default.
type setting struct {
	field   string
	convert func(value any) any
}

var settings = map[string]setting{
	"admin.api_bind_addr":                     {"admin.bindAddress", unless("[::]:3903")},
	"admin.metrics_require_token":             {"admin.metricsRequireToken", nil},
	"admin.trace_sink":                        {"admin.traceSink", nil},
	"allow_punycode":                          {"security.allowPunycode", nil},
	"allow_world_readable_secrets":            {"security.allowInsecureSecretPermissions", nil},
	"block_max_concurrent_reads":              {"blocks.maxConcurrentReads", nil},
	"block_max_concurrent_writes_per_request": {"blocks.maxConcurrentWritesPerRequest", nil},
	"block_ram_buffer_max":                    {"blocks.ramBufferMax", quantity},
	"block_size":                              {"blocks.size", quantity},
	"compression_level":                       {"blocks.compressionLevel", func(v any) any { return fmt.Sprint(v) }},
	"consistency_mode":                        {"replication.consistencyMode", nil},
	"data_fsync":                              {"storage.dataFsync", nil},
	"db_engine":                               {"database.engine", engine},
	"disable_scrub":                           {"blocks.disableScrub", nil},
	"fjall_block_cache_size":                  {"database.fjallBlockCacheSize", quantity},
	"k2v_api.api_bind_addr":                   {"k2vApi.bindAddress", nil},
	"lmdb_map_size":                           {"database.lmdbMapSize", quantity},
	"metadata_auto_snapshot_interval":         {"storage.metadataAutoSnapshotInterval", nil},
	"metadata_fsync":                          {"storage.metadataFsync", nil},
	"replication_factor":                      {"replication.factor", nil},
	"rpc_bind_addr":                           {"network.rpcBindAddress", unless("[::]:3901")},
	"rpc_bind_outgoing":                       {"network.rpcBindOutgoing", nil},
	"rpc_ping_timeout_msec":                   {"network.rpcPingTimeout", milliseconds},
	"rpc_public_addr":                         {"network.rpcPublicAddr", nil},
	"rpc_public_addr_subnet":                  {"network.rpcPublicAddrSubnet", nil},
	"rpc_timeout_msec":                        {"network.rpcTimeout", milliseconds},
	"s3_api.api_bind_addr":                    {"s3Api.bindAddress", unless("[::]:3900")},
	"s3_api.root_domain":                      {"s3Api.rootDomain", nil},
	"s3_api.s3_region":                        {"s3Api.region", nil},
	"s3_web.add_host_to_metrics":              {"webApi.addHostToMetrics", nil},
	"s3_web.bind_addr":                        {"webApi.bindAddress", unless("[::]:3902")},
	"s3_web.root_domain":                      {"webApi.rootDomain", nil},
	"use_local_tz":                            {"blocks.useLocalTZ", nil},
}

func unless(byDefault string) func(any) any {
	return func(value any) any {
		if value == byDefault {
			return nil
		}
		return value
	}
}

func milliseconds(value any) any { return fmt.Sprint(value, "ms") }

func engine(value any) any {
	name := strings.ToLower(fmt.Sprint(value))
	return cmp.Or(map[string]string{"heed": "lmdb", "sqlite3": "sqlite", "rusqlite": "sqlite"}[name], name)
}

var byteSize = regexp.MustCompile(`^([0-9.]+) *(?:([KMGTP])(I)?)?B?$`)

// quantity converts a size such as 1048576, "10M" or "1 GiB".
func quantity(value any) any {
	parts := byteSize.FindStringSubmatch(strings.ToUpper(fmt.Sprint(value)))
	if parts == nil {
		return value
	}
	size, err := resource.ParseQuantity(parts[1] + strings.Replace(parts[2]+strings.ToLower(parts[3]), "K", "k",
		len(parts[2])-len(parts[3])))
	if err != nil {
		return value
	}
	if size.Value()%1024 == 0 && parts[2] == "" {
		return resource.NewQuantity(size.Value(), resource.BinarySI).String()
	}
	return size.String()
}

// readConfig flattens garage.toml into c.config.
func (c *conversion) readConfig() bool {
	var texts []string
	for _, object := range c.all.ofKind(kindConfigMap) {
		if text, found := typed[corev1.ConfigMap](&object).Data[render.ConfigKey]; found {
			texts = append(texts, text)
		}
	}
	var tables map[string]any
	if len(texts) != 1 || toml.Unmarshal([]byte(texts[0]), &tables) != nil { // the error can quote a secret
		c.plan.Block("The Pods do not have exactly one ConfigMap with a valid %s. Use the chart's configuration, or "+
			"garage.garageTomlString", render.ConfigKey)
		return false
	}
	c.config = map[string]any{}
	for key, value := range tables {
		table, isTable := value.(map[string]any)
		if !isTable {
			c.config[key] = value
		}
		for name, value := range table {
			c.config[key+"."+name] = value
		}
	}
	return true
}

// take removes a key from the configuration, and returns its value if that is a string.
func (c *conversion) take(key string) string {
	text, _ := c.config[key].(string)
	delete(c.config, key)
	return text
}

// convertSettings fills the spec from the keys that have a field.
func (c *conversion) convertSettings() {
	for _, key := range []string{"s3_api.api_bind_addr", "admin.api_bind_addr"} {
		if c.config[key] == nil {
			c.plan.Block("%s does not set %s. Add it with helm upgrade", render.ConfigKey, key)
		}
	}
	spec := map[string]any{}
	if c.config["s3_web.bind_addr"] == nil {
		spec["webApi"] = map[string]any{"enabled": false}
	}
	for key, to := range settings {
		value := c.config[key]
		if delete(c.config, key); value != nil && to.convert != nil {
			value = to.convert(value)
		}
		if value != nil {
			group, field, _ := strings.Cut(to.field, ".")
			fields, _, _ := unstructured.NestedFieldNoCopy(spec, group)
			if fields == nil {
				fields = map[string]any{}
			}
			fields.(map[string]any)[field], spec[group] = value, fields
		}
	}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(spec, &c.spec); err != nil {
		c.plan.Block("A value in %s is not understood: %v. Correct it with helm upgrade", render.ConfigKey, err)
	}
	c.spec.Network, c.spec.Admin = new(deref(c.spec.Network)), new(deref(c.spec.Admin))
}

// convertDirectories finds the volume claim templates that hold the metadata and the data.
func (c *conversion) convertDirectories() {
	metadata, data, snapshots := c.take("metadata_dir"), c.take("data_dir"), c.take("metadata_snapshots_dir")
	c.metadata, c.data = c.claimAt(metadata), c.claimAt(data)
	if c.metadata == "" || c.data == "" || c.metadata == c.data {
		c.plan.Block("metadata_dir and data_dir are not each the root of one PVC. Only such a release can be taken over. " +
			"Copy the buckets to a new GarageCluster instead")
		return
	}
	for from, to := range map[string]string{metadata: hostpath.MetadataDir, data: hostpath.DataDir} {
		if rest, found := strings.CutPrefix(snapshots, path.Clean(from)+"/"); found {
			snapshots = path.Join(to, rest)
		}
	}
	c.spec.Storage.MetadataSnapshotsDir = snapshots
	render.KeepGarageDefaults(&c.spec.Storage)
	c.plan.NoteRisks(c.set.Name, render.Risks(c.cluster()))
}

func (c *conversion) claimAt(dir string) string {
	for _, mount := range c.container().VolumeMounts {
		if path.Clean(dir) == path.Clean(mount.MountPath) && mount.SubPath+mount.SubPathExpr == "" &&
			slices.ContainsFunc(c.set.Spec.VolumeClaimTemplates, func(claim corev1.PersistentVolumeClaim) bool {
				return claim.Name == mount.Name
			}) {
			c.usedMounts[mount.MountPath] = true
			return mount.Name
		}
	}
	return ""
}

// rejectOtherSettings runs after every key with an equivalent has been taken.
func (c *conversion) rejectOtherSettings() {
	delete(c.config, "s3_web.index") // Garage ignores it
	if peers, _ := c.config["bootstrap_peers"].([]any); len(peers) > 0 {
		c.drop("bootstrap_peers, because the operator connects the nodes")
	}
	delete(c.config, "bootstrap_peers")
	before := len(c.config)
	maps.DeleteFunc(c.config, func(key string, _ any) bool { return strings.HasPrefix(key, "kubernetes_discovery.") })
	if len(c.config) < before {
		c.drop("Kubernetes discovery, because the operator connects the nodes")
	}
	for _, key := range slices.Sorted(maps.Keys(c.config)) {
		c.plan.Block("%s in %s has no GarageCluster field and would be lost. Remove it with helm upgrade", key,
			render.ConfigKey)
	}
}

// convertSecrets refers to the Secrets that the Pods use. Values that are in no Secret go to c.literals.
func (c *conversion) convertSecrets() {
	if value, _ := c.config["rpc_secret"].(string); strings.HasPrefix(value, "__") { // the init container replaces it
		delete(c.config, "rpc_secret")
		for _, init := range c.set.Spec.Template.Spec.InitContainers {
			if at := slices.IndexFunc(init.Env, func(env corev1.EnvVar) bool { return env.Name == "RPC_SECRET" }); at >= 0 {
				c.spec.Network.RPCSecretRef = c.refOf(init.Env[at], render.KeyRPCSecret)
			}
		}
	}
	network, admin := c.spec.Network, c.spec.Admin
	network.RPCSecretRef = cmp.Or(c.secret("GARAGE_RPC_SECRET", "rpc_secret", render.KeyRPCSecret), network.RPCSecretRef)
	admin.AdminTokenSecretRef = c.secret("GARAGE_ADMIN_TOKEN", "admin.admin_token", render.KeyAdminToken)
	admin.MetricsTokenSecretRef = c.secret("GARAGE_METRICS_TOKEN", "admin.metrics_token", render.KeyMetricsToken)
	if network.RPCSecretRef == nil {
		c.plan.Block("The RPC secret was not found. Set GARAGE_RPC_SECRET from a Secret in the chart value environment")
	}
	for _, ref := range []*v1beta2.SecretKeyRef{
		network.RPCSecretRef, admin.AdminTokenSecretRef, admin.MetricsTokenSecretRef,
	} {
		if value := c.valueOf(deref(ref)); ref != nil && (value == "" || strings.ContainsAny(value, ". ")) {
			c.plan.Block("Key %s of Secret %s is missing, or has a dot or a space. Correct it", ref.Key, ref.Name)
		}
	}
}

func (c *conversion) valueOf(ref v1beta2.SecretKeyRef) string {
	data := deref(typed[corev1.Secret](c.all.get(kindSecret, ref.Name))).Data
	if ref.Name == c.literalsName() {
		data = c.literals
	}
	return strings.TrimSpace(string(data[ref.Key]))
}

// secret resolves one secret in Garage's order of precedence: the environment, and then the configuration.
func (c *conversion) secret(variable, setting, key string) *v1beta2.SecretKeyRef {
	value, file := c.take(setting), c.take(setting+"_file")
	env, fileEnv := c.takeEnv(variable), c.takeEnv(variable+"_FILE")
	switch {
	case env.Name != "":
		return c.refOf(env, key)
	case fileEnv.Name != "":
		return c.refOfFile(fileEnv.Value)
	case file != "":
		return c.refOfFile(file)
	case value != "":
		return c.refOf(corev1.EnvVar{Value: value}, key)
	}
	return nil
}

func (c *conversion) refOf(env corev1.EnvVar, key string) *v1beta2.SecretKeyRef {
	if ref := deref(env.ValueFrom).SecretKeyRef; ref != nil {
		return &v1beta2.SecretKeyRef{Name: ref.Name, Key: ref.Key}
	}
	c.literals[key] = []byte(env.Value)
	return &v1beta2.SecretKeyRef{Name: c.literalsName(), Key: key}
}

func (c *conversion) refOfFile(file string) *v1beta2.SecretKeyRef {
	volumes := c.set.Spec.Template.Spec.Volumes
	for _, mount := range c.container().VolumeMounts {
		at := slices.IndexFunc(volumes, func(v corev1.Volume) bool { return v.Name == mount.Name && v.Secret != nil })
		rest, inside := strings.CutPrefix(file+"/", path.Clean(mount.MountPath)+"/")
		if at < 0 || !inside {
			continue
		}
		key := path.Join(mount.SubPath, rest)
		for _, item := range volumes[at].Secret.Items {
			if item.Path == path.Join(mount.SubPath, rest) {
				key = item.Key
			}
		}
		c.usedMounts[mount.MountPath] = true
		return &v1beta2.SecretKeyRef{Name: volumes[at].Secret.SecretName, Key: key}
	}
	c.plan.Block("The secret file %s does not come from a Secret volume. Mount it from one with helm upgrade",
		strconv.Quote(file))
	return nil
}
