package kubelet

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"strings"

	garagelauncher "github.com/holdfast-dev/holdfast/internal/garage/agent/launcher"
)

// garageServer runs Garage. It has no flags for bind addresses, so its configuration file is rewritten.
type garageServer struct{}

func (garageServer) container() string  { return "garage" }
func (garageServer) repository() string { return "garage" }
func (garageServer) program() string    { return "/garage" }

func (s garageServer) words(given []string) []string {
	if len(given) == 0 {
		return []string{s.program(), "server"} // the image's command
	}
	if len(given) > 2 && given[1] == garagelauncher.LaunchCommand {
		return given[2:] // no init container has installed the launcher
	}
	return given
}

func (garageServer) config(words, env []string) string {
	path := "/etc/garage.toml"
	for _, variable := range env {
		if value, ok := strings.CutPrefix(variable, "GARAGE_CONFIG_FILE="); ok {
			path = value
		}
	}
	if flag := configFlag(words); flag != "" {
		path = flag
	}
	return path
}

var (
	// bindAddress matches a TCP bind address. Unix socket paths are already private to the sandbox.
	bindAddress = regexp.MustCompile(`(?m)^([ \t]*(?:[\w-]+\.)*(?:rpc_|api_)?bind_addr[ \t]*=[ \t]*["'])([^/"'\n` +
		`][^"'\n]*|)(:\d+["'])`)
	bindPath    = regexp.MustCompile(`(?m)^[ \t]*(?:[\w-]+\.)*(?:api_)?bind_addr[ \t]*=[ \t]*["']/`)
	bindMention = regexp.MustCompile(`(?m)^[^#\n]*bind_addr\b`)
	firstTable  = regexp.MustCompile(`(?m)^[ \t]*\[`)
)

// Keys that are valid only at the top level of garage.toml.
var (
	rpcPort       = regexp.MustCompile(`(?m)^[ \t]*rpc_bind_addr[ \t]*=[ \t]*["'][^"'\n]*:(\d+)["']`)
	publicAddress = regexp.MustCompile(`(?m)^[ \t]*rpc_public_addr[ \t]*=`)
	bindOutgoing  = regexp.MustCompile(`(?m)^[ \t]*rpc_bind_outgoing[ \t]*=`)
)

// view replaces every bind address with the Pod's IP. Unless they are set, it adds rpc_public_addr and
// rpc_bind_outgoing, so that Garage advertises and connects from that IP rather than one of the host's. Everything else
// is unchanged.
func (garageServer) view(content []byte, ip string) []byte {
	top := content
	if table := firstTable.FindIndex(content); table != nil {
		top = content[:table[0]]
	}
	var own []byte
	if port := rpcPort.FindSubmatch(top); port != nil && !publicAddress.Match(top) {
		own = fmt.Appendf(own, "rpc_public_addr = \"%s:%s\"\n", ip, port[1])
	}
	if !bindOutgoing.Match(top) {
		own = append(own, "rpc_bind_outgoing = true\n"...)
	}
	return append(own, bindAddress.ReplaceAll(content, []byte("${1}"+ip+"${3}"))...)
}

// start returns the first 16 hexadecimal digits of the configuration's SHA-256 as the revision.
func (garageServer) start(content []byte, _ string) (flags []string, revision string, err error) {
	known := len(bindAddress.FindAll(content, -1)) + len(bindPath.FindAll(content, -1))
	if known == 0 || known != len(bindMention.FindAll(content, -1)) {
		return nil, "", errors.New("the configuration has a bind address that is not KEY = \"ADDRESS:PORT\" on a line of " +
			"its own: the server would listen on every Pod's address")
	}
	return nil, fmt.Sprintf("%x", sha256.Sum256(content))[:16], nil
}
