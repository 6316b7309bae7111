package kubelet

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

// service holds everything that is specific to NATS or Garage.
type service interface {
	// container returns the name of the server container.
	container() string
	// repository returns the image name without registry, path or tag.
	repository() string
	// program returns the path of the binary in the image and the sandbox.
	program() string
	// words applies the image's entrypoint and default command to a container's command line.
	words(given []string) []string
	// config returns the path of the configuration file, or "" if none is set.
	config(words, env []string) string
	// view returns the configuration as mounted, adapted to the Pod's IP.
	view(content []byte, ip string) []byte
	// start returns the flags that bind the server to the Pod's IP, and the revision of the original configuration. It
	// fails if the server would listen on other Pods' addresses.
	start(content []byte, ip string) (flags []string, revision string, err error)
}

// services lists the supported servers. The first is the default.
var services = []service{natsServer{}, garageServer{}}

// serverContainer returns the container named after a supported server, or else the first container.
func serverContainer(pod *corev1.Pod) (corev1.Container, service) {
	for _, s := range services {
		i := slices.IndexFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == s.container() })
		if i >= 0 {
			return pod.Spec.Containers[i], s
		}
	}
	c := pod.Spec.Containers[0]
	repository, _, _ := strings.Cut(imageName(c.Image), ":")
	i := slices.IndexFunc(services, func(s service) bool { return s.repository() == repository })
	return c, services[max(i, 0)]
}

// imageName returns an image's name and tag, without registry, path or digest.
func imageName(image string) string {
	image, _, _ = strings.Cut(image, "@")
	return image[strings.LastIndex(image, "/")+1:]
}

func imageVersion(image string) string {
	_, tag, _ := strings.Cut(imageName(image), ":")
	return tag
}

// configFlag returns the value of the -c or --config flag.
func configFlag(words []string) string {
	for i, word := range words {
		flag, path, joined := strings.Cut(strings.TrimLeft(word, "-"), "=")
		if flag != "c" && flag != "config" {
			continue
		}
		if !joined && i+1 < len(words) {
			path = words[i+1]
		}
		return path
	}
	return ""
}

const (
	natsVariable       = "HOLDFAST_NATS_SERVERS"
	garageVariable     = "HOLDFAST_GARAGE_SERVERS"
	shortDelayVariable = "HOLDFAST_GARAGE_SHORT_DELAY"
)

// ServersFromEnv maps images to the nats-server binaries in HOLDFAST_NATS_SERVERS ("2.15.2=/path,2.15.4=/path"). The
// newest also stands in for the image of the samples. The test fails if there are none.
func ServersFromEnv(tb testing.TB) map[string]string {
	tb.Helper()
	servers, newest := fromEnv(natsVariable, "nats:")
	if len(servers) == 0 {
		tb.Fatal(natsVariable + " is not set: it gives nats-server programs as 2.15.2=/path,2.15.4=/path; run the tests " +
			"through make, or build them: go -C tools/toolbox run ./cmd/toolbox nats-server/2.15.2 nats-server/2.15.4")
	}
	servers["nats:"+realnats.PinnedVersion] = servers[newest]
	return servers
}

// GarageFromEnv maps images to the Garage binaries in HOLDFAST_GARAGE_SERVERS ("2.3.0=/path,2.4.1=/path"). The test
// fails if there are none.
func GarageFromEnv(tb testing.TB) map[string]string {
	tb.Helper()
	servers, _ := garageFromEnv(tb)
	return servers
}

// defaultGarageImage is the image that most tests name.
const defaultGarageImage = "garage:v2.5.0"

// DefaultGarageFromEnv is like GarageFromEnv, but replaces the newest version with HOLDFAST_GARAGE_SHORT_DELAY, a
// build that deletes unreferenced blocks within seconds. If that is unset, the newest available version stands in for
// the image that most tests name.
func DefaultGarageFromEnv(tb testing.TB) map[string]string {
	tb.Helper()
	servers, newest := garageFromEnv(tb)
	if path := os.Getenv(shortDelayVariable); path != "" {
		servers[newest] = path
	} else {
		servers[defaultGarageImage] = servers[newest]
	}
	return servers
}

func garageFromEnv(tb testing.TB) (servers map[string]string, newest string) {
	tb.Helper()
	servers, newest = fromEnv(garageVariable, "garage:v")
	if len(servers) == 0 {
		tb.Fatal(garageVariable +
			" is not set: it gives Garage programs as 2.3.0=/path,2.4.1=/path; run the tests through make, " +
			"which builds them")
	}
	return servers, newest
}

// fromEnv parses version=path pairs, oldest first, into a map keyed by prefix plus version.
func fromEnv(variable, prefix string) (servers map[string]string, newest string) {
	servers = map[string]string{}
	for pair := range strings.SplitSeq(os.Getenv(variable), ",") {
		if version, path, ok := strings.Cut(pair, "="); ok {
			newest = prefix + version
			servers[newest] = path
		}
	}
	return servers, newest
}

// noProgramError reports an image that is missing from Options.Servers.
type noProgramError struct{ program, image string }

func (e noProgramError) Error() string {
	return "no " + e.program + " program was given for " + e.image
}

// libraryDir receives the libraries of a conda build. The loader cannot find them relative to the binary, as it does
// on the host, because the sandbox has no /proc.
const libraryDir = "/usr/local/lib"

// install puts the image's binary and its shared libraries under root.
func install(servers map[string]string, s service, image, root string) error {
	source, ok := servers[imageName(image)]
	if !ok {
		return noProgramError{program: filepath.Base(s.program()), image: image}
	}
	target := filepath.Join(root, s.program())
	if _, err := os.Stat(target); err == nil {
		return nil
	}

	needed, err := libraries(source)
	if err != nil {
		return err
	}
	condaLibraries := filepath.Join(filepath.Dir(source), "..", "lib")
	for _, library := range needed {
		path := library
		if filepath.Dir(library) == condaLibraries {
			path = filepath.Join(libraryDir, filepath.Base(library))
		}
		if err := linkOrCopy(library, filepath.Join(root, path)); err != nil {
			return err
		}
	}
	return linkOrCopy(source, target)
}

func linkOrCopy(from, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	from, err := filepath.EvalSymlinks(from) // a symlink's target would be outside the sandbox
	if err != nil {
		return err
	}
	if os.Link(from, to) == nil {
		return nil
	}
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, content, 0o755)
}
