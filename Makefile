# The logic behind these targets is in tools/dev and test/e2e/cmd. CONTRIBUTING.md describes the variables.
MAKEFLAGS += --no-print-directory
.DEFAULT_GOAL := help

ifeq ($(shell command -v go),)
ifdef SUDO_USER
$(error go is not on the PATH that sudo sets: install Go 1.26.8 or newer, and run sudo env "PATH=$$PATH" make $(MAKECMDGOALS))
endif
$(error Go 1.26.8 or newer is required: install it from https://go.dev/dl or with "micromamba install -c conda-forge go")
endif

export HOLDFAST_KUBERNETES ?= $(KUBERNETES)
# Trade memory for CPU time in the compiler, the linter and the tests.
export GOGC ?= 300
# Tests, images and tools use the same build settings, so that they share the Go build cache.
export CGO_ENABLED ?= 0
release_goflags := $(GOFLAGS) -buildvcs=false -trimpath
# They are compiled without optimization, which is much faster, except for the packages in which they spend their time.
hot_packages := std golang.org/x/... github.com/klauspost/... github.com/nats-io/... go.yaml.in/... \
	k8s.io/apimachinery/... sigs.k8s.io/json/... sigs.k8s.io/structured-merge-diff/...
export GOFLAGS := $(release_goflags) '-gcflags=all=-N -l -dwarf=false' $(hot_packages:%=-gcflags=%=-dwarf=false)
# Benchmarks, and everything that users install, are fully optimized. Under a test they inherit its flags instead.
bench deploy dist plugin release: GOFLAGS := $(release_goflags)
# List the first module proxy twice, so that go retries an interrupted download once.
proxies := $(shell go env GOPROXY)
comma := ,
export GOPROXY := $(firstword $(subst |, ,$(subst $(comma), ,$(proxies))))|$(proxies)
dev := go -C tools/dev run .
started := -started $(shell date +%s)
test_flags = $(started) -garage '$(GARAGE)' -run '$(value RUN)' -system '$(SYSTEM)' -package '$(PACKAGE)' \
	$(if $(SHOW),-show '$(value SHOW)') $(if $(FULL),-full)

.PHONY: compat help demo up down test verify generate tidy lint bench mutate images deploy undeploy dist release clean
.PHONY: test-unit test-integration test-e2e test-race test-full chaos test-env docs recording plugin check-platform
.PHONY: test-left-out

help: ## List the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-17s %s\n", $$1, $$2 }' Makefile

demo: ## Under load, add a Garage Node, remove a NATS server and cut the power; without root, only restart both; SYSTEM=nats|garage|rook|backup runs a longer tour (root)
	@tools/dev/compile.sh 6
	@$(dev) demo $(started) -system '$(SYSTEM)'

up: ## Start a local cluster with the NATS and Garage operators; SYSTEM=backup adds backups, GARAGE=source the newest Garage, HARDENED=1 a strict platform (root)
	@go -C test/cluster run ./cmd/preflight
	@echo "Compiling the cluster launcher. The first run takes a few minutes."
	@go -C test/e2e run ./cmd/up -system '$(SYSTEM)' -garage '$(GARAGE)' $(if $(HARDENED),-hardened) $(ARGS)

down: ## Remove the local cluster and its data (root)
	@go -C test/cluster run ./cmd/holdfast-cluster down $(ARGS)

test: ## Run the unit and integration tests; GARAGE=source adds the exhaustive ones and those that need a compiled Garage (no root)
	@tools/dev/compile.sh 3
	@$(dev) test -quick $(test_flags)

test-left-out: ## Compile Garage, and run the tests that the last "make test" left out (no root)
	@$(dev) left-out $(started)

test-unit: ## Run the unit tests; PACKAGE=./internal/kit/... selects some
	@$(dev) test -tiers unit $(test_flags)

test-integration: ## Run the integration tests on a real API server and real server processes
	@$(dev) test -tiers integration $(test_flags)

test-e2e: ## Run the short e2e tests on a local cluster (root)
	@$(dev) test -tiers e2e $(test_flags)

test-race: ## Run the controllers' unit and integration tests with the race detector (needs a C compiler)
	@$(dev) test -race $(test_flags)

test-full: ## Run every test, including the slow ones; SYSTEM=nats|garage|rook|backup|shared|qemu selects one part (root)
	@$(dev) test -tiers unit,integration,e2e -full $(test_flags)
	@$(if $(RUN)$(filter qemu,$(SYSTEM)),,$(MAKE) test-race GARAGE=source)

chaos: ## Overlap random changes and faults on a local cluster; SYSTEM=nats|garage, SEED=1, LENGTH=15m, POLICY=1, FAULTS=0 (root)
	@$(if $(filter nats garage,$(SYSTEM)),,$(error choose SYSTEM=nats or SYSTEM=garage))
	@go -C test/cluster run ./cmd/preflight -system '$(SYSTEM)'
	@HOLDFAST_SEED='$(or $(SEED),1)' go -C test/e2e test ./chaos -tags e2e -vet=off -count=1 -timeout=0 -v -run TestChaos \
		-system '$(SYSTEM)' -length '$(or $(LENGTH),15m)' $(if $(filter 1,$(POLICY)),-policy) \
		$(if $(filter 0,$(FAULTS)),-faults=false) $(ARGS)

compat: ## Install the charts on every supported Kubernetes version; OLDEST=1 checks only the minimums
	@$(dev) compat $(if $(OLDEST),-oldest=$(OLDEST))

test-env: ## Print the variables that "go test -tags integration" needs
	@$(dev) env -garage '$(GARAGE)'

# The linter's first run analyses every dependency, and would otherwise take 15 GiB.
verify lint: export GOMEMLIMIT ?= 10GiB
verify: ## Generate, format and lint, then check that no file changed
	@$(dev) verify

generate: ## Regenerate deep copies, CRDs, chart files and the API reference
	@$(dev) generate

docs: ## Build the documentation site in out/site and check its links; SERVE=1 previews it
	@$(dev) docs $(if $(SERVE),-serve)

recording: ## Record the README's animation on the cluster of "make up", in a temporary namespace (root)
	@$(dev) recording

tidy: ## Tidy every go.mod and align their dependency versions
	@$(dev) tidy

lint: ## Run the linters in every module
	@$(dev) lint

bench: ## Run the benchmarks; RUN selects some
	@$(dev) bench -run '$(or $(RUN),.)'

mutate: ## Run mutation testing on the decision code in PACKAGE
	@$(dev) mutate -package '$(PACKAGE)'

images: ## Write the local test cluster's images to out/images
	@go -C test/cluster run ./cmd/images $(if $(SYSTEM),--system $(SYSTEM)) $(ARGS)

release_flags = -system '$(SYSTEM)' -namespace '$(NAMESPACE)'
image_flags = -registry '$(REGISTRY)' -platforms '$(PLATFORMS)' -version '$(VERSION)'

deploy: ## Build the images and install into the current context, through REGISTRY, IMPORT or kind (see docs/install.md)
	@$(dev) deploy $(release_flags) $(image_flags) -values '$(VALUES)' -import "$$IMPORT"

undeploy: ## Uninstall the operators from the current context, keeping CRDs and data
	@$(dev) undeploy $(release_flags) $(if $(FORCE),-force=$(FORCE))

check-platform: ## Run the quickstarts, a rollout under load and a verification in the kubeconfig context CONTEXT (no root)
	@$(dev) platform $(started) -context '$(CONTEXT)' -system '$(SYSTEM)' $(image_flags) -import "$$IMPORT" \
		-ledger-image '$(LEDGER_IMAGE)' -storage-class '$(STORAGE_CLASS)' -setup '$(SETUP)'

BINDIR ?= $(or $(shell go env GOBIN),$(shell go env GOPATH)/bin)

plugin: ## Build "kubectl holdfast" and install it in BINDIR, by default where "go install" does
	@$(dev) plugin -dir '$(abspath $(BINDIR))' -version '$(VERSION)'

dist_flags = $(release_flags) $(image_flags) $(if $(DIST),-out '$(abspath $(DIST))') \
	-plugin-platforms '$(PLUGIN_PLATFORMS)' -repository-url '$(REPO_URL)'

dist: ## Write the charts, install.yaml files, plugin and JSON schemas to out/dist, without building images
	@$(dev) dist $(dist_flags)

release: ## Push the images and charts of VERSION to REGISTRY, and write the release's files to out/dist/release
	@$(dev) release $(dist_flags)

clean: ## Remove out/; CLEAN_CACHE=1 also removes the cached tools
	@$(dev) clean $(if $(CLEAN_CACHE),-cache)
