# Every target sets up what it needs by itself, says what it does, and does again
# only what is stale: Go's own build cache decides for binaries, stamps for the rest.

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
LDFLAGS := -s -w -X main.version=$(VERSION)
# The version is stamped above; Go's own stamp fails in a checkout that belongs to
# somebody else, as CI's often do.
BUILD := go build -buildvcs=false
# The broker answers HTTP/1 only (health, metrics), so that Go need not link HTTP/2.
SMALL := -trimpath -tags nethttpomithttp2
TOXIPROXY_SERVER := ./compat/toxiproxy

# confluent-kafka-go binds librdkafka, and the race detector its runtime, with a C
# compiler. Everything else here is pure Go and is compiled as that.
CC_FOUND := $(shell command -v $${CC:-gcc} 2>/dev/null)
CGO_DRIVER := ./compat/drivers/confluentgo
ifeq ($(CC_FOUND),)
export CGO_ENABLED := 0
endif
NO_CC := no C compiler (gcc) here

# What `go vet`, `go test` and staticcheck look at: every package that builds here.
# (java/ and the virtual environments hold no Go, but are large to walk.) The first use lists them.
PACKAGES = $(eval PACKAGES := $$(shell go list ./broker/... ./compat/... 2>/dev/null $(if $(CC_FOUND),,| grep -v '/confluentgo$$$$')))$(PACKAGES)

# Unit tests beside Go's, where there are some and the language is here. Python's
# need nothing but the standard library.
PYTHON ?= python3
PY_TESTS = $(if $(shell command -v $(PYTHON)),$(wildcard python/test_*.py python/*_test.py))
JAVA_TESTS = $(if $(shell command -v mvn),$(wildcard java/src/test))

# How many tests of a package run at once. Those that say t.Parallel() wait for elections and time-outs, and compute little.
AT_ONCE := 4
# Packages whose tests hold elections or measure time. Elections time out where packages starve each other.
TIMED := %/broker %/controller %/dump %/faults %/node %/rafttransport %/server %/shard %/shardlog %/toxiproxy %/transaction
# How the race detector gets those one after the other.
IN_TURN ?= -p 1

FUZZTIME ?= 10s
COMPAT_TIMEOUT ?= 60m

say = @printf '==> %s\n'

##@ Build

.PHONY: build
build: go ## bin/lockstep, one static binary
	$(say) 'building bin/lockstep $(VERSION)'
	@CGO_ENABLED=0 $(BUILD) $(SMALL) -ldflags '$(LDFLAGS)' -o bin/lockstep ./broker

.PHONY: toxiproxy
toxiproxy: go
	$(say) 'building .build/toxiproxy-server'
	@CGO_ENABLED=0 $(BUILD) -trimpath -ldflags '-s -w' -o .build/toxiproxy-server $(TOXIPROXY_SERVER)

.PHONY: image
image: go ## the broker's and toxiproxy's Docker images, from binaries compiled here (no registry)
	@docker/images.sh '$(VERSION)'

##@ Check

.PHONY: test
test: go ## unit tests: Go, and Python's and Java's where there are any
	$(say) 'go test'
	@go test -parallel $(AT_ONCE) $(PACKAGES)
	@if [ -n "$(PY_TESTS)" ]; then echo '==> python unittest'; cd python && $(PYTHON) -m unittest discover -q -p '*test*.py'; fi
	@if [ -n "$(JAVA_TESTS)" ]; then echo '==> mvn test'; mvn -q -B -f java/pom.xml test; fi

.PHONY: race
race: go ## Go's unit tests under the race detector
	@[ -n "$(CC_FOUND)" ] || { echo 'error: the race detector needs a C compiler (Debian, Ubuntu: apt-get install gcc libc6-dev)' >&2; exit 1; }
	$(say) 'go test -race: packages with elections one after the other, and beside them those that only compute'
	@$(MAKE) race-compiled
	@$(MAKE) -j2 race-timed race-others

race race-compiled race-timed race-others: export CGO_ENABLED := 1

# Compiles everything with all processors, and links nothing.
.PHONY: race-compiled
race-compiled: go
	@go list -race -test -deps -export $(PACKAGES) >/dev/null

# What a single goroutine simulates is played in full by `make test`; -short leaves most of it out. `make lint` vets.
RACE := go test -race -short -vet=off -parallel $(AT_ONCE)
.PHONY: race-timed race-others
race-timed:
	@$(RACE) $(IN_TURN) $(filter $(TIMED),$(PACKAGES))
race-others:
	@nice $(RACE) -p 1 $(filter-out $(TIMED),$(PACKAGES))

.PHONY: fuzz
fuzz: go ## every Fuzz function for FUZZTIME (10s)
	@.ci/fuzz.sh '$(FUZZTIME)' $(PACKAGES)

SCRIPTS = docker/*.sh broker/package/*.sh python/*.sh java/*.sh .ci/*.sh .ci/run

.PHONY: lint
lint: go ## gofmt, go vet, staticcheck; ruff and mypy on Python; bash -n and shellcheck where it is installed
	$(say) 'gofmt'
	@bad=$$(gofmt -l broker compat); \
	  [ -z "$$bad" ] || { printf 'error: not formatted (gofmt -w):\n%s\n' "$$bad" >&2; exit 1; }
	$(say) 'shell scripts'
	@for f in $(SCRIPTS); do bash -n $$f; done
	@if command -v shellcheck >/dev/null; then shellcheck -x $(SCRIPTS); fi
	$(say) 'ruff, mypy'
	@if command -v $(PYTHON) >/dev/null; then python/setup.sh lint && python/lint.sh; \
	  else echo '    no $(PYTHON) here: Python files are not checked'; fi
	$(say) 'go vet'
	@go vet $(PACKAGES)
	$(say) 'staticcheck'
	@# With more memory it spends less time on collecting garbage.
	@GOGC=400 go tool staticcheck $(PACKAGES)

.PHONY: docs
docs: go ## the pages of docs/ that are made from the code: settings, Kafka's APIs
	@go test ./broker -run TestGeneratedDocs -update

##@ Compatibility suite

# SCENARIO, CLIENT, RUNTIME, TARGET, SECURITY, SEED and CLUSTERS reach the suite as environment variables, and so do BOOTSTRAP,
# LOCAL_BOOTSTRAP, HTTP and TOXIPROXY, the addresses of a cluster for RUNTIME=external.
.PHONY: old-broker
old-broker: go
	@docker/old-broker.sh .build/lockstep-old

# An ordinary Go test, but run by itself: `go test` holds the live lines back. A wrong name is told before anything
# else is built.
COMPAT_RUN := ../.build/compat.test -test.run '^TestCompat$$'
.PHONY: compat-chosen
compat-chosen: go
	@go test -c -o .build/compat.test ./compat
	@cd compat && wrong=$$(LOCKSTEP_COMPAT=check $(COMPAT_RUN)) || { echo "$$wrong" >&2; exit 1; }

.PHONY: compat
compat: compat-chosen build toxiproxy drivers old-broker ## real clients, three nodes, cut links: SCENARIO= CLIENT= (regexps) RUNTIME=docker|process|external TARGET=lockstep|kafka|other SEED=
	@docker/suite-images.sh '$(VERSION)'
	$(say) 'running the suite'
	@cd compat && LOCKSTEP_COMPAT=1 exec $(COMPAT_RUN) -test.timeout $(COMPAT_TIMEOUT)

.PHONY: chaos
chaos: build $(if $(MUTANT),planted) toxiproxy drivers ## random faults under real clients, shortened where they fail: RUNS=10 SEED= or SCHEDULE=file
	$(say) 'running random schedules'
	@$(BUILD) -o .build/chaos ./compat/chaos
	@exec .build/chaos

.PHONY: monitoring
monitoring: build toxiproxy ## what operators see of a cut-off follower: page, alerts, dashboard: PICTURE= (file) FIRE=1 (wait for alerts)
	@$(BUILD) -o .build/monitoring ./compat/monitoring
	@exec .build/monitoring -picture '$(PICTURE)' $(if $(FIRE),-fire)

.PHONY: small
small: old-broker ## nodes that may use 128 MB each live, whatever clients ask for; needs Docker: LOAD= (a load's name)
	@RUNTIME=docker docker/suite-images.sh '$(VERSION)'
	$(say) 'loading three small nodes'
	@$(BUILD) -o .build/small ./compat/small
	@exec .build/small -load '$(LOAD)' $(if $(LOAD),,$(shell [ ! -e .build/lockstep-old ] || echo -older lockstep:old))

.PHONY: applications
applications: build ## exactly-once applications while nodes are killed: APP= (regexp: streams, connect) ROUNDS= (of faults) SEED=
	$(say) 'running applications'
	@$(BUILD) -o .build/applications ./compat/applications
	@exec .build/applications -app '$(APP)' $(if $(ROUNDS),-rounds '$(ROUNDS)') $(if $(SEED),-seed '$(SEED)')

.PHONY: planted
planted: go
	$(say) 'building the broker with planted bugs'
	@CGO_ENABLED=0 $(BUILD) -trimpath -tags 'nethttpomithttp2 mutants' -o bin/lockstep-mutants ./broker

.PHONY: mutants
mutants: planted toxiproxy drivers ## check the checker: each planted bug must be caught: MUTANT= (regexp)
	@go test -c -o .build/compat.test ./compat
	@go build -o .build/mutants ./compat/mutants
	@exec .build/mutants -only '$(or $(MUTANT),.*)'

.PHONY: drivers
drivers: go
	$(say) 'building the Go drivers'
	@CGO_ENABLED=0 $(BUILD) -o .build/driver-franzgo ./compat/drivers/franzgo
	@if [ -n "$(CC_FOUND)" ]; then CGO_ENABLED=1 $(BUILD) -o .build/driver-confluentgo $(CGO_DRIVER); \
	  else rm -f .build/driver-confluentgo; echo '    $(NO_CC): confluent-kafka-go is left out'; fi
	@python/setup.sh
	@java/setup.sh
	@java/setup.sh kafka-3 || echo '    java-3 is left out'
	@if [ "$(TARGET)" = kafka ]; then java/setup.sh kafka-classes; fi

DIR ?= compat/out/latest
.PHONY: recheck
recheck: go ## judge a saved run again, without a cluster: DIR=compat/out/latest
	@go run ./compat/recheck '$(DIR)'

##@ Benchmarks

BENCH_FLAGS = $(if $(ROW),-row '$(ROW)') $(if $(QUICK),-quick) $(if $(PAIRS),-pairs '$(PAIRS)') $(if $(ADD),-add) $(if $(SYSTEM),-system '$(SYSTEM)')
.PHONY: bench
bench: build ## beside Apache Kafka, in turn: ROW= (regexp) QUICK=1 (five minutes) PAIRS=n ADD=1 (to what there is)
	@java/setup.sh driver kafka-server
	@$(BUILD) -o .build/bench ./compat/bench
	@exec .build/bench $(BENCH_FLAGS)

##@ Run

.PHONY: up
up: image ## three brokers and toxiproxy in containers, on localhost:9092-9094
	@docker/up.sh

.PHONY: down
down: ## stop what `make up` started (VOLUMES=1: and forget its data)
	@VOLUMES='$(VOLUMES)' docker/down.sh

.PHONY: cluster
cluster: build toxiproxy ## the same as four local processes, in the foreground; no Docker
	@exec docker/cluster.sh

##@ Install

PREFIX ?= /usr/local
.PHONY: install
install: build ## the program lockstep into PREFIX/bin (/usr/local), below DESTDIR if that is set
	@install -D -m 755 bin/lockstep '$(DESTDIR)$(PREFIX)/bin/lockstep'
	$(say) 'installed $(DESTDIR)$(PREFIX)/bin/lockstep'

.PHONY: package
package: go ## a tar archive and a Debian package with a service, in dist/: ARCH='amd64 arm64'
	@broker/package/build.sh '$(VERSION)' $(ARCH)

##@ The rest

.PHONY: clean
clean: ## remove what was built, and the data of `make cluster`; downloads, volumes and compat/out stay
	rm -rf bin dist .build java/target java/kafka-3/target java/kafka-server/target java/applications/*/target

.PHONY: go
go:
	@command -v go >/dev/null || { echo 'error: there is no go command; Go 1.26 or newer: https://go.dev/dl/' >&2; exit 1; }

.PHONY: help
help: ## this text
	@awk 'BEGIN { FS = ":.*## " } \
	  /^##@ / { printf "\n%s\n", substr($$0, 5) } \
	  /^[a-z]+:.*## / { printf "  make %-9s %s\n", $$1, $$2 }' Makefile
	@echo
