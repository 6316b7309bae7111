package toolbox

import (
	"cmp"
	"slices"
	"strings"
)

// A Tool is a pinned third-party program. It has a conda-forge build, a source build, or both.
type Tool struct {
	// Name identifies the tool. Tools with several versions are named "tool/version".
	Name string
	// Conda is the prebuilt form, which is preferred when a conda client is installed.
	Conda *Conda

	// Source is the directory under tools/ with the go.mod or Cargo.lock that pins the source. It defaults to Name.
	Source string
	// Programs maps each binary of a Go build to its import path.
	Programs map[string]string
	// Links maps the name of each symbolic link to the binary it points to.
	Links map[string]string
	// CGO enables cgo. Other Go builds are static.
	CGO bool
	// Tags are Go build tags.
	Tags []string
	// Optimized are patterns of Go packages that are optimized even if GOFLAGS turns optimization off.
	Optimized []string
	// Vars are string variables set by the Go linker.
	Vars map[string]string
	// Fallback is set if the tool's go.mod names a newer Go toolchain than Holdfast needs. The go command downloads
	// that toolchain for this build only. If the download fails, the tool that Fallback names takes this one's place.
	Fallback string
	// Crate is set instead of Programs for a Rust program.
	Crate *Crate
	// Needs are the host prerequisites of the source build.
	Needs []Need
}

// SourceDir returns the directory that pins the tool's source, relative to the repository root.
func (t Tool) SourceDir() string { return "tools/" + cmp.Or(t.Source, t.Name) }

func (t Tool) hasSource() bool { return t.Programs != nil || t.Crate != nil }

const (
	// Kubernetes names the Kubernetes components and kubectl, in the version that Box.KubernetesVersion returns.
	Kubernetes = "kubernetes"
	// rust is the toolchain, with a C compiler, for a host that lacks either.
	rust = "rust"
	// SourceKubernetes is the Kubernetes version that is built from source.
	SourceKubernetes = "1.37.2"
)

// PrebuiltKubernetes lists the Kubernetes versions installed from conda-forge, oldest first. The last is the default.
var PrebuiltKubernetes = []string{"1.25.3", "1.29.4", "1.31.4", "1.33.4", "1.34.3"}

// KubernetesAt returns the tool name of one Kubernetes version, such as "1.29.4".
func KubernetesAt(version string) string { return Kubernetes + "/" + version }

// NATSServers lists the nats-server versions under test, oldest first.
var NATSServers = []string{"2.15.2", "2.15.4"}

// FallbackNATSServer is the last nats-server version that builds with Go 1.26. Where Go 1.27 cannot be downloaded, it
// runs under the name and the image tag of the newest version.
const FallbackNATSServer = "2.15.3"

// OlderNATSServers lists the versions that only the JetStream controller supports, oldest first. Only the full tier
// builds them.
var OlderNATSServers = []string{"2.10.27", "2.11.17", "2.12.15", "2.14.10"}

// NATSServer returns the tool name of one nats-server version.
func NATSServer(version string) string { return "nats-server/" + version }

// NATSExporter is the tool name of the Prometheus exporter for nats-server.
const NATSExporter = "prometheus-nats-exporter"

// GarageServers lists the Garage versions that are built from source, oldest first.
var GarageServers = []string{"2.3.0", "2.4.1", "2.5.0"}

const (
	// PrebuiltGarage is the Garage version installed from conda-forge.
	PrebuiltGarage = "2.2.0"
	// GarageShortDelay names a test build of the newest Garage. It deletes unreferenced blocks after 20 seconds
	// instead of 10 minutes, hashes admin tokens cheaply, and does not recompute the partition size of each layout
	// it receives. Its binary is called "garage".
	GarageShortDelay = "garage/short-delay"
)

// GarageServer returns the tool name of one unmodified Garage version.
func GarageServer(version string) string { return "garage/" + version }

// The tools of the recovery tests. Velero includes its plugin for AWS and other S3 services.
const (
	Flux   = "flux/" + FluxVersion
	Velero = "velero/" + VeleroVersion

	FluxVersion         = "1.9.0"
	VeleroVersion       = "1.18.3"
	VeleroPluginVersion = "1.14.3"
)

// LocalPath is the tool name of the volume provisioner that k3s includes.
const (
	LocalPath        = "local-path-provisioner/" + LocalPathVersion
	LocalPathVersion = "0.0.37"
)

// Newest returns the last entry of a version list.
func Newest(versions []string) string { return versions[len(versions)-1] }

// Tools returns every pinned tool.
func Tools() []Tool {
	tools := slices.Concat(clusterTools(), developerTools(), fullTierTools())
	for _, version := range PrebuiltKubernetes {
		prebuilt := conda("kubernetes-server="+version, "kubernetes-client="+version)
		tools = append(tools, Tool{Name: KubernetesAt(version), Conda: prebuilt})
	}

	for _, version := range slices.Concat(OlderNATSServers, NATSServers, []string{FallbackNATSServer}) {
		tool := Tool{
			Name:     NATSServer(version),
			Programs: map[string]string{"nats-server": "github.com/nats-io/nats-server/v2"},
		}
		if version == Newest(NATSServers) {
			tool.Fallback = NATSServer(FallbackNATSServer)
		}
		tools = append(tools, tool)
	}

	for _, version := range GarageServers {
		tools = append(tools, garage(version))
	}
	prebuiltGarage := Tool{Name: GarageServer(PrebuiltGarage), Conda: conda("garage=" + PrebuiltGarage)}
	return append(tools, prebuiltGarage, shortDelayGarage(), sourceKubernetes())
}

func conda(packages ...string) *Conda { return &Conda{Packages: packages, Dir: "bin"} }

func clusterTools() []Tool {
	const containerd = "github.com/containerd/containerd/v2/cmd/"
	const cni = "github.com/containernetworking/plugins/plugins/"
	return []Tool{
		{Name: rust, Conda: conda("rust=1.96")},
		{Name: "etcd", Conda: conda("etcd=3.4.16"), Programs: map[string]string{"etcd": "go.etcd.io/etcd/server/v3"}},
		{Name: "containerd", Programs: map[string]string{
			"containerd":              containerd + "containerd",
			"containerd-shim-runc-v2": containerd + "containerd-shim-runc-v2",
			"ctr":                     containerd + "ctr",
		}},
		{
			Name: "runc", Conda: conda("runc=1.4.1"),
			Programs: map[string]string{"runc": "github.com/opencontainers/runc"},
			CGO:      true, Tags: []string{"seccomp"},
			Needs: []Need{
				{Command: "gcc", Package: "gcc"}, {Command: "pkg-config", Package: "pkg-config"},
				{Library: "libseccomp", Package: "libseccomp-dev"},
			},
		},
		{
			Name: "cni", Conda: &Conda{Packages: []string{"cni-plugins=1.3.0"}, Dir: "lib/cni"},
			Programs: map[string]string{
				"bridge": cni + "main/bridge", "loopback": cni + "main/loopback", "host-local": cni + "ipam/host-local",
			},
		},
		{Name: "coredns", Conda: conda("coredns=1.8.4"), Programs: map[string]string{"coredns": "."}},
	}
}

func developerTools() []Tool {
	goTool := func(name, importPath string, prebuilt *Conda) Tool {
		return Tool{Name: name, Conda: prebuilt, Programs: map[string]string{name: importPath}}
	}

	// A tool pinned in a version directory keeps the dependencies it was released with: "make tidy" skips it.
	released := func(version string, tool Tool) Tool {
		tool.Source = tool.Name + "/" + version
		return tool
	}
	const actionlint = "github.com/rhysd/actionlint/cmd/actionlint"

	return []Tool{
		released("1.7.12", goTool("actionlint", actionlint, conda("actionlint=1.7.12"))),
		released("1.21.3", goTool("cert-manager", ".", nil)),
		released("0.3.0", goTool("crd-ref-docs", "github.com/elastic/crd-ref-docs", nil)),
		released("0.5.0", Tool{Name: "natscli", Programs: map[string]string{"nats": "github.com/nats-io/natscli/nats"}}),
		released("0.8.0", goTool("kube-network-policies", "sigs.k8s.io/kube-network-policies/cmd", nil)),
		released("0.20.2", goTool(NATSExporter, "github.com/nats-io/"+NATSExporter, nil)),
		released("0.18.1", goTool("ko", "github.com/google/ko", conda("ko=0.18.1"))),
		goTool("controller-gen", "sigs.k8s.io/controller-tools/cmd/controller-gen", nil),
		// The conda-forge build lacks the Kubernetes API linter plugin.
		{Name: "golangci-lint", Programs: map[string]string{"golangci-lint": "."}, Optimized: []string{"honnef.co/..."}},
		goTool("gremlins", "github.com/go-gremlins/gremlins/cmd/gremlins", nil),
		goTool("helm", "helm.sh/helm/v4/cmd/helm", conda("kubernetes-helm=4.2.0")),
		{Name: "mkdocs", Conda: conda("mkdocs-material=9.7.6", "mkdocs=1.6.1")},
		// Debian's build lacks Kubernetes service discovery.
		{Name: "prometheus", Conda: conda("prometheus=2.34.0")},
		{Name: "awscli", Conda: conda("awscli=2.36.47")},
		{Name: "boto3", Conda: conda("boto3=1.43.107")},
		// Later versions no longer need Content-MD5 to extend a lock.
		{Name: "minio", Conda: conda("minio-server=2024.12.18.13.15.44")},
		{Name: "nats-py", Conda: &Conda{
			Packages: []string{"python=3.12.15", "pip"},
			PyPI:     []string{"nats-py==2.17.0", "nkeys==0.2.1", "pynacl==1.6.2", "cffi==2.1.1"},
			Dir:      "bin",
		}},
		{Name: "rclone", Conda: conda("rclone=1.73.3")},
		{Name: "restic", Conda: conda("restic=0.18.1")},
		{Name: "seaweedfs", Conda: conda("seaweedfs=4.18")},
		{Name: "traefik", Conda: conda("traefik=3.7.1")},
		{Name: "uv", Conda: conda("uv=0.12.21")},
	}
}

// fullTierTools returns the tools that only the full e2e tier builds. Their modules select the same Kubernetes
// libraries as Holdfast, so that those are compiled once.
func fullTierTools() []Tool {
	const flux, velero = "github.com/fluxcd/", "github.com/vmware-tanzu/velero"
	return []Tool{
		{Name: Flux, Programs: map[string]string{
			"source-controller": flux + "source-controller", "kustomize-controller": flux + "kustomize-controller",
		}},
		{Name: LocalPath, Programs: map[string]string{"local-path-provisioner": "github.com/rancher/local-path-provisioner"}},
		{Name: Velero, Programs: map[string]string{
			"velero":                velero + "/cmd/velero",
			"velero-plugin-for-aws": velero + "-plugin-for-aws/velero-plugin-for-aws",
			"cp-plugin":             velero + "-plugin-for-aws/hack/cp-plugin",
		}},
	}
}

func sourceKubernetes() Tool {
	const prefix = "k8s.io/component-base/version."
	version := strings.Split(SourceKubernetes, ".")
	return Tool{
		Name: KubernetesAt(SourceKubernetes), Source: Kubernetes,
		Programs: map[string]string{"kubernetes": "."},
		// Every integration test waits for the API server.
		Optimized: []string{"all"},
		Links: map[string]string{
			"kube-apiserver": "kubernetes", "kube-controller-manager": "kubernetes", "kube-scheduler": "kubernetes",
			"kubelet": "kubernetes", "kube-proxy": "kubernetes", "kubectl": "kubernetes",
		},
		// Without these the components report v0.0.0 and reject each other.
		Vars: map[string]string{
			prefix + "gitVersion": "v" + SourceKubernetes,
			prefix + "gitMajor":   version[0],
			prefix + "gitMinor":   version[1],
		},
	}
}

// withoutRust is the advice for a host that has neither a conda client nor Rust. The quicker way comes first.
const withoutRust = "install micromamba, which provides a prebuilt Garage and Rust:\n  " + InstallMicromamba +
	"\nTo compile every tool instead, as with HOLDFAST_PREBUILT=0, install Rust 1.91 or newer from https://rustup.rs"

func garage(version string) Tool {
	return Tool{
		Name: GarageServer(version),
		Crate: &Crate{
			Name: "garage", Version: version,
			// Garage spends its time on hashing, encryption, the database and layout computation.
			Optimized: []string{
				"argon2", "blake2", "garage_rpc", "md-5", "sha2",
				"libsodium-sys", "libsqlite3-sys", "lmdb-master-sys", "zstd-sys",
			},
		},
		Needs: []Need{
			{Command: "cargo", Hint: withoutRust},
			{Command: "gcc", Package: "gcc libc6-dev"},
			{Command: "make", Package: "make"},
		},
	}
}

func shortDelayGarage() Tool {
	const delay = "const BLOCK_GC_DELAY: Duration = Duration::from_secs("
	const hash = "let argon2 = Argon2::"
	tool := garage(Newest(GarageServers))
	tool.Source = tool.Name
	tool.Name = GarageShortDelay

	tool.Crate.Patches = []Patch{
		{Crate: "garage_block", File: "manager.rs", Old: delay + "600);", New: delay + "20);"},
		{
			Crate: "garage_api_admin", File: "api_server.rs",
			Old: hash + "default();",
			New: hash + "new(Default::default(), Default::default(), argon2::Params::new(8, 1, 1, None).unwrap());",
		},
		{
			Crate: "garage_rpc", File: "layout/version.rs",
			Old: "match cl2.compute_optimal_partition_size(&zone_to_id, zone_redundancy) {",
			New: "match Ok::<u64, String>(self.partition_size) {",
		},
	}
	return tool
}
