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
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/hostpath"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

// A setting is the GarageCluster field for a key of garage.toml. convert may be nil, and may return nil for a default.
type setting struct {
	field   string
	convert func(value any) any
}

var settings = map[string]setting{
	"admin.api_bind_addr":                     {field: "admin.bindAddress", convert: unless("[::]:3903")},
	"admin.metrics_require_token":             {field: "admin.metricsRequireToken"},
	"admin.trace_sink":                        {field: "admin.traceSink"},
	"allow_punycode":                          {field: "security.allowPunycode"},
	"allow_world_readable_secrets":            {field: "security.allowInsecureSecretPermissions"},
	"block_max_concurrent_reads":              {field: "blocks.maxConcurrentReads"},
	"block_max_concurrent_writes_per_request": {field: "blocks.maxConcurrentWritesPerRequest"},
	"block_ram_buffer_max":                    {field: "blocks.ramBufferMax", convert: quantity},
	"block_size":                              {field: "blocks.size", convert: quantity},
	"compression_level":                       {field: "blocks.compressionLevel", convert: asText},
	"consistency_mode":                        {field: "replication.consistencyMode"},
	"data_fsync":                              {field: "storage.dataFsync"},
	"db_engine":                               {field: "database.engine", convert: engine},
	"disable_scrub":                           {field: "blocks.disableScrub"},
	"fjall_block_cache_size":                  {field: "database.fjallBlockCacheSize", convert: quantity},
	"k2v_api.api_bind_addr":                   {field: "k2vApi.bindAddress"},
	"lmdb_map_size":                           {field: "database.lmdbMapSize", convert: quantity},
	"metadata_auto_snapshot_interval":         {field: "storage.metadataAutoSnapshotInterval"},
	"metadata_fsync":                          {field: "storage.metadataFsync"},
	"replication_factor":                      {field: "replication.factor"},
	"rpc_bind_addr":                           {field: "network.rpcBindAddress", convert: unless("[::]:3901")},
	"rpc_bind_outgoing":                       {field: "network.rpcBindOutgoing"},
	"rpc_ping_timeout_msec":                   {field: "network.rpcPingTimeout", convert: milliseconds},
	"rpc_public_addr":                         {field: "network.rpcPublicAddr"},
	"rpc_public_addr_subnet":                  {field: "network.rpcPublicAddrSubnet"},
	"rpc_timeout_msec":                        {field: "network.rpcTimeout", convert: milliseconds},
	"s3_api.api_bind_addr":                    {field: "s3Api.bindAddress", convert: unless("[::]:3900")},
	"s3_api.public_endpoint":                  {field: "s3Api.publicEndpoint"},
	"s3_api.public_endpoint_path_style":       {field: "s3Api.publicEndpointPathStyle"},
	"s3_api.root_domain":                      {field: "s3Api.rootDomain"},
	"s3_api.s3_region":                        {field: "s3Api.region"},
	"s3_web.add_host_to_metrics":              {field: "webApi.addHostToMetrics"},
	"s3_web.bind_addr":                        {field: "webApi.bindAddress", convert: unless("[::]:3902")},
	"s3_web.root_domain":                      {field: "webApi.rootDomain"},
	"use_local_tz":                            {field: "blocks.useLocalTZ"},
}

// unless returns a conversion that leaves out the default value.
func unless(byDefault string) func(any) any {
	return func(value any) any {
		if value == byDefault {
			return nil
		}
		return value
	}
}

func asText(value any) any { return fmt.Sprint(value) }

func milliseconds(value any) any { return fmt.Sprint(value, "ms") }

// engine converts Garage's aliases of a database engine to its main name.
func engine(value any) any {
	name := strings.ToLower(fmt.Sprint(value))
	switch name {
	case "heed":
		return "lmdb"
	case "sqlite3", "rusqlite":
		return "sqlite"
	}
	return name
}

var byteSize = regexp.MustCompile(`^([0-9.]+) *(?:([KMGTP])(I)?)?B?$`)

// quantity converts a size such as 1048576, "10M" or "1 GiB".
func quantity(value any) any {
	parts := byteSize.FindStringSubmatch(strings.ToUpper(fmt.Sprint(value)))
	if parts == nil {
		return value
	}

	number := parts[1]
	unit := parts[2] + strings.ToLower(parts[3])
	if unit == "K" { // Kubernetes writes the decimal kilo in lower case
		unit = "k"
	}

	size, err := resource.ParseQuantity(number + unit)
	if err != nil {
		return value
	}
	if size.Value()%1024 == 0 && unit == "" {
		return resource.NewQuantity(size.Value(), resource.BinarySI).String()
	}
	return size.String()
}

// readConfig flattens garage.toml into c.config. If it cannot, it blocks the plan and returns false.
func (c *conversion) readConfig() bool {
	var texts []string
	for _, object := range c.all.OfKind(kindConfigMap) {
		if text, found := kube.Typed[corev1.ConfigMap](&object).Data[render.ConfigKey]; found {
			texts = append(texts, text)
		}
	}

	var tables map[string]any
	var err error
	if len(texts) == 1 {
		err = toml.Unmarshal([]byte(texts[0]), &tables)
	}
	if len(texts) != 1 || err != nil { // the error can quote a secret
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
		delete(c.config, key)
		if value != nil && to.convert != nil {
			value = to.convert(value)
		}
		if value != nil {
			group, field, _ := strings.Cut(to.field, ".")
			fields, exists := spec[group].(map[string]any)
			if !exists {
				fields = map[string]any{}
				spec[group] = fields
			}
			fields[field] = value
		}
	}

	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(spec, &c.spec); err != nil {
		c.plan.Block("A value in %s is not understood: %v. Correct it with helm upgrade", render.ConfigKey, err)
	}
	c.spec.Network = cmp.Or(c.spec.Network, &v1beta2.NetworkSpec{})
	c.spec.Admin = cmp.Or(c.spec.Admin, &v1beta2.AdminSpec{})
}

// convertDirectories finds the volume claim templates that hold the metadata and the data.
func (c *conversion) convertDirectories() {
	metadata := c.take("metadata_dir")
	data := c.take("data_dir")
	snapshots := c.take("metadata_snapshots_dir")
	c.metadata = c.claimAt(metadata)
	c.data = c.claimAt(data)
	if c.metadata == "" || c.data == "" || c.metadata == c.data {
		c.plan.Refuse("metadata_dir and data_dir are not each the root of one PVC. Only such a release can be taken over. " +
			"Copy the buckets to a new GarageCluster instead")
		return
	}

	for from, to := range map[string]string{metadata: hostpath.MetadataDir, data: hostpath.DataDir} {
		if rest, found := strings.CutPrefix(snapshots, path.Clean(from)+"/"); found {
			snapshots = path.Join(to, rest)
		}
	}

	c.spec.Storage.MetadataSnapshotsDir = snapshots
	cluster := c.cluster()
	c.plan.AdoptDurability(c.set.Name, cluster)
	c.spec.Storage = cluster.Spec.Storage
}

// claimAt returns the volume claim template whose root is mounted at dir, or "". It marks that mount as used.
func (c *conversion) claimAt(dir string) string {
	for _, mount := range c.container().VolumeMounts {
		isRoot := mount.SubPath == "" && mount.SubPathExpr == ""
		isPVC := slices.ContainsFunc(c.set.Spec.VolumeClaimTemplates, func(claim corev1.PersistentVolumeClaim) bool {
			return claim.Name == mount.Name
		})
		if path.Clean(dir) == path.Clean(mount.MountPath) && isRoot && isPVC {
			c.usedMounts[mount.MountPath] = true
			return mount.Name
		}
	}
	return ""
}

// rejectOtherSettings blocks on the remaining keys. It runs after every key with an equivalent has been taken.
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

	network := c.spec.Network
	admin := c.spec.Admin
	if ref := c.takeSecret("GARAGE_RPC_SECRET", "rpc_secret", render.KeyRPCSecret); ref != nil {
		network.RPCSecretRef = ref
	}

	admin.AdminTokenSecretRef = c.takeSecret("GARAGE_ADMIN_TOKEN", "admin.admin_token", render.KeyAdminToken)
	admin.MetricsTokenSecretRef = c.takeSecret("GARAGE_METRICS_TOKEN", "admin.metrics_token", render.KeyMetricsToken)
	if network.RPCSecretRef == nil {
		c.plan.Block("The RPC secret was not found. Set GARAGE_RPC_SECRET from a Secret in the chart value environment")
	}

	for _, ref := range []*v1beta2.SecretKeyRef{
		network.RPCSecretRef, admin.AdminTokenSecretRef, admin.MetricsTokenSecretRef,
	} {
		if ref == nil {
			continue
		}
		if value := c.valueOf(*ref); value == "" || strings.ContainsAny(value, ". ") {
			c.plan.Block("Key %s of Secret %s is missing, or has a dot or a space. Correct it", ref.Key, ref.Name)
		}
	}
}

func (c *conversion) valueOf(ref v1beta2.SecretKeyRef) string {
	secret := kube.Typed[corev1.Secret](c.all.Get(kindSecret, ref.Name))
	data := deref(secret).Data
	if ref.Name == c.literalsName() {
		data = c.literals
	}
	return strings.TrimSpace(string(data[ref.Key]))
}

// takeSecret consumes one secret in Garage's order of precedence: the environment, and then the configuration.
func (c *conversion) takeSecret(variable, setting, key string) *v1beta2.SecretKeyRef {
	value := c.take(setting)
	file := c.take(setting + "_file")
	env := c.takeEnv(variable)
	fileEnv := c.takeEnv(variable + "_FILE")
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

// refOf returns the Secret key that a variable reads. It stores a literal value under key in c.literals.
func (c *conversion) refOf(env corev1.EnvVar, key string) *v1beta2.SecretKeyRef {
	if ref := deref(env.ValueFrom).SecretKeyRef; ref != nil {
		return &v1beta2.SecretKeyRef{Name: ref.Name, Key: ref.Key}
	}
	c.literals[key] = []byte(env.Value)
	return &v1beta2.SecretKeyRef{Name: c.literalsName(), Key: key}
}

// refOfFile returns the Secret key that is mounted as the file. If there is none, it blocks the plan and returns
// nil.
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
