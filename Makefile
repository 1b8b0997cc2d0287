# Dohle. `./dev` installs what is missing and calls these targets; they work alone too.
#
#   make build     build/dohle, build/libdohle-wire.a, compile_commands.json
#   make test      the same as ./dev test; also `make check`. ARGS="SUITE..." selects suites
#   make unit      only the unit tests
#   make sim ARGS="FIRST COUNT"   seeds of the simulator
#   make tidy      the rules that a program can check
#   make install   program, library, header, manual, completions under PREFIX (/usr/local), below DESTDIR
#   make V=1       print each command in full
#   make B=other   build into another folder, and optimize all code as for a package
#   make DOHLE_DEBUG_INFO=-g   with the variables, for a debugger (use with B=)
#   make CC=clang-22   the other compiler
#   make PLATFORM=posix   without Linux's own calls: src/sys/platform/README.md
#   make build/guided/dohle   the profile-guided program, as in the packages; needs gcc and Python
#   make LTO=1     link-time optimization of all code, with gcc (use with B=)
#   make SAN=1     sanitizers in everything (use with B=); TSAN=1: the thread sanitizer instead

B      ?= build
ifeq ($(origin CC),default)
CC      = gcc
endif
# The same family, so that both kinds of object link under sanitizers.
ifeq ($(origin CXX),default)
CXX     = $(if $(findstring clang,$(CC)),$(subst clang,clang++,$(CC)),g++)
# The Protobuf adapter runs with the system's libstdc++, which lacks symbols that a newer g++ uses.
ADAPTER_CXX = $(if $(filter g++,$(CXX)),$(wildcard /usr/bin/g++))
endif
ADAPTER_CXX := $(or $(ADAPTER_CXX),$(CXX))
AR     ?= ar
NM     ?= nm
OBJCOPY ?= objcopy
PKG_CONFIG ?= pkg-config
# For the generators, which run here also when $(CC) is a cross compiler.
HOSTCC ?= $(CC)
HOST_PKG_CONFIG ?= $(PKG_CONFIG)
PREFIX ?= /usr/local

# Before a command, $(call step,NAME) replaces its echo with NAME and the target. `make -s` prints neither.
SILENT  := $(findstring s,$(firstword -$(MAKEFLAGS)))
step     = $(if $(V)$(SILENT),,@printf '  %-4s %s\n' $(1) $@; )
# Otherwise make tries its built-in rules on thousands of files, which takes over a second of every run.
MAKEFLAGS += --no-builtin-rules

ifneq ($(MAKECMDGOALS),clean)
$(if $(shell tools/check-compiler "$(CC)" "$(HOSTCC)" || echo old),$(error Dohle cannot be built with this compiler))
endif
MACROS  := $(shell $(CC) -dM -E -x c - < /dev/null)
CLANG   := $(filter __clang__,$(MACROS))
CSTD     = -std=gnu23
CXXSTD   = -std=c++23
# Without this flag, gcc's initializers leave padding and the rest of a union unset. clang's set them.
ZEROING := $(if $(CLANG),,-fzero-init-padding-bits=all)
# What the compiler can see, it must not pass over. Unused parameters are normal for callbacks.
WARN     = -Wall -Wextra -Wno-unused-parameter -Wshadow -Wstrict-prototypes -Wmissing-prototypes \
           -Wpointer-arith -Wcast-qual -Wundef -Wvla -Wimplicit-fallthrough
ifneq ($(CLANG),)
# The sources rely on omitted fields being zero.
WARN    += -Wno-missing-field-initializers
endif
ifdef STRICT
WARN    += -Werror
endif
# Line tables are enough for backtraces and profiles. Describing the variables too takes a fifth longer.
DOHLE_DEBUG_INFO ?= -g1
# Sanitizer reports need only line tables, and instrumented code compiles much faster at -O1.
OPT     ?= $(if $(SAN)$(TSAN),-O1 -g1,$(SPEED) $(DOHLE_DEBUG_INFO) $(HARDEN))
SPEED    = -O2
# A newcomer waits for the build in build/, so that one optimizes less where no user waits for the CPU.
# Every other folder, such as that of a package, gets -O2 throughout.
ifeq ($(B),build)
# These handle records or requests, or run at the start, but mostly wait for a peer, a store or a disk.
WAITING  = admin cli client console copy declare http io/posix/object registry schemas security/sasl security/tls tier \
           $(addprefix log/,healing remote replica) \
           $(addprefix broker/,audit clock config fault healing monitoring problems provision raft registry settings telemetry tier) \
           $(addprefix core/,balance raft registry streams_group telemetry tier)
# These commands send a few requests and print the responses.
COMMANDS = check $(addprefix admin/,moves repair resources tasks) $(addprefix cli/,admin backup declare diagnose mirror program repair schema scripts tier top)
$(patsubst %,$(B)/src/%/%.o,$(WAITING)): private SPEED = -O1
$(patsubst %,$(B)/src/%/%.o,$(COMMANDS)): private SPEED = -O0
# These run for every record or request.
$(patsubst %,$(B)/src/%/%.o,cli/records schemas/data) $(B)/src/security/tls/tls_session.o: private SPEED = -O2
endif
# Most test files take longer to optimize than to run. The log's crash and damage matrices are the exception.
$(B)/%_test.o: private OPT = $(if $(filter log_crash_% log_damage_% log_fault_%,$(@F)),-O1,-O0) $(DOHLE_DEBUG_INFO) -fPIE
# Some compilers define _FORTIFY_SOURCE themselves. It needs optimization.
HARDEN   = -fPIE -fstack-protector-strong -fstack-clash-protection -U_FORTIFY_SOURCE $(if $(filter -O0,$(SPEED)),,-D_FORTIFY_SOURCE=2)
# The isa-l CRC and OpenSSL choose by cpuid at run time, so the baseline stays generic.
CPPFLAGS += -D_GNU_SOURCE -Isrc -I$(B) --embed-dir=. --embed-dir=$(B)
# sim/ includes its own headers by folder too, and unit tests include test/rig/ or test/storage/rig/.
$(B)/sim/%.o $(patsubst %,$(B)/src/%/%_test.o,broker core log net record schemas text): CPPFLAGS += -I.
# The libraries, by their names in pkg-config. Those of the server are linked statically where the system has
# archives, and the others are loaded on first use: src/decisions.md, 6.
STATIC_MODULES = libzstd liblz4 snappy re2 zlib libxxhash json-c yaml-0.1
LOADED_MODULES = libmicrohttpd rdkafka libpcap libcurl expat krb5-gssapi cjose
# $(call once,NAME,COMMAND): the command's output. It runs only when a recipe first needs it.
once     = $(if $(filter undefined,$(origin once_$(1))),$(eval once_$(1) := $$(shell $(2)))$(if $(filter-out 0,$(.SHELLSTATUS)), \
           $(error A library or pkg-config is missing. Run ./dev build, which installs or names the packages)))$(once_$(1))
libs     = $(call once,libs_$(1),$(PKG_CONFIG) --libs $(1))
# The sources name a system's headers by their whole path, so they need no directories below /usr/include or /usr/lib.
# Other directories count as the system's, whose headers cause no warnings.
system   = $(patsubst -I%,-isystem%,$(filter-out -I/usr/include/% -I/usr/lib% -std=% -pthread,$(1)))
cflags   = $(call system,$(call once,cflags_$(1),$(PKG_CONFIG) --cflags $(1)))
C_MODULES = $(filter-out re2,$(STATIC_MODULES)) openssl libisal $(LOADED_MODULES)
# This fails if a dependency of a loaded library has no development files, although the build does not need them.
CPPFLAGS += $(call system,$(filter -I%,$(call once,includes,$(PKG_CONFIG) --silence-errors --cflags-only-I $(C_MODULES) || true)))
HOST_JSON = $(call once,host_json,$(HOST_PKG_CONFIG) --cflags --libs json-c)
# SHARED_OPENSSL=1 uses the system's OpenSSL at run time, as the packages do, for its security updates.
MODULE_LIBS = $(call once,link$(SHARED_OPENSSL),CC="$(CC)" PKG_CONFIG="$(PKG_CONFIG)" tools/link-flags \
           "$(STATIC_MODULES) $(if $(SHARED_OPENSSL),,openssl)" "$(if $(SHARED_OPENSSL),openssl) libisal" $(B)/link-flags$(SHARED_OPENSSL))
# A sanitized program exports __cxa_throw. With a static libstdc++ or libgcc, the Protobuf adapter would
# throw in that copy and catch in the shared one, which aborts.
LIBS    ?= $(if $(SANFLAGS),$(filter-out -lstdc++,$(MODULE_LIBS)) -lstdc++,$(MODULE_LIBS))
# These replace crc.c and protobuf_shared.c in some packages.
NOT_LINKED = src/record/crc_plain.c src/serde/protobuf_linked.c
# The files of src/sys/platform for each implementation. A compiler for Darwin selects posix.
APPLE    := $(filter __APPLE__,$(MACROS))
PLATFORM ?= $(if $(APPLE),posix,linux)
PLATFORM_linux := $(wildcard src/sys/platform/linux_*.c)
PLATFORM_posix := $(wildcard src/sys/platform/posix_*.c) $(if $(APPLE),,src/sys/platform/darwin_rules.c)
OTHER_PLATFORMS = src/sys/platform/system_$(if $(APPLE),linux,apple).c \
                  $(filter-out $(PLATFORM_$(PLATFORM)),$(PLATFORM_linux) $(PLATFORM_posix) src/sys/platform/darwin_rules.c)
$(if $(PLATFORM_$(PLATFORM)),,$(error PLATFORM must be linux or posix))
DARWIN_RULES = $(if $(APPLE),,$(shell sed -n 's/^WRAP.[a-z_]*, \([a-z_]*\),.*/-Wl,--wrap=\1/p' src/sys/platform/darwin_rules.c))
LDFLAGS += $(if $(filter posix,$(PLATFORM)),$(DARWIN_RULES))
ifdef SAN
SANFLAGS = -fsanitize=address,undefined -fno-sanitize-recover=undefined -fno-omit-frame-pointer -DDOHLE_SLOW_ASSERTS
endif
ifdef TSAN
SANFLAGS = -fsanitize=thread -fno-omit-frame-pointer
endif
ifneq ($(if $(FUZZ),,$(SAN)$(TSAN)),)
# No test spends much time in these layers, so optimizing them would take longer than it saves.
$(patsubst %,$(B)/src/%/%.o,admin broker check cli client console copy core declare http registry security serde): private OPT = -O0 -g1
# -Og compiles about as fast as -O0.
$(patsubst %,$(B)/%/%.o,src/net src/schemas src/text src/tier): private OPT = -Og -g1
# At -Og, gcc fails to inline the generated functions that are passed by pointer.
$(B)/gen/%.o $(B)/src/core/balance/%.o: private OPT = -O1 -g1
endif
# For tools/sim_coverage.py: gcov counters in the two folders that it reports on.
ifdef COVERAGE
OPT = -O1
$(B)/src/log/%.o $(B)/src/broker/%.o: private OPT = -O0 --coverage
LDFLAGS += --coverage
endif
ifdef LTO
CFLAGS  += -flto
LDFLAGS += -flto=auto
endif
ifdef FUZZ
SANFLAGS += -fsanitize=fuzzer-no-link
endif
# A section for each function and object, for the linker to leave out.
SECTIONS = -ffunction-sections -fdata-sections
CFLAGS  += -pipe $(CSTD) $(ZEROING) $(WARN) $(OPT) $(SECTIONS) $(SANFLAGS)
# Nothing is thrown and nothing asks for a type at run time.
CXXFLAGS += $(CXXSTD) -Wall -Wextra $(strip $(if $(CLANG),-Wno-missing-field-initializers) $(if $(STRICT),-Werror)) $(OPT) $(SECTIONS) $(SANFLAGS) -fno-exceptions -fno-rtti
# Packed relocations: a pointer in a table costs a bit of file instead of 24 bytes. What nobody calls
# is left out. Symbols are bound at the start: the loader and the libraries' names need not stay mapped.
LDFLAGS += $(SANFLAGS) $(if $(PORTABLE),,$(if $(SANFLAGS),,-static-libgcc) $(if $(TESTING),,-z pack-relative-relocs)) -Wl,-z,now -Wl,--gc-sections
# mold links the test programs in a quarter of the time. glibc rejects the packed relocations of mold 1.10.
TESTING  = $(SAN)
LDFLAGS += $(if $(TESTING),$(if $(FUZZ),,$(call once,mold,if command -v mold >/dev/null; then echo -fuse-ld=mold -Xlinker --no-fork; fi)))
LDFLAGS += -Wl,-z,relro -Wl,-z,noexecstack $(if $(STATIC),,-pie)

FOLDERS  = base wire core record text sys regex io log tier security net client admin broker schemas serde reader http registry console check copy declare
# $(call below,FOLDERS,PATTERN): the matching files at any depth.
below    = $(sort $(shell find $(1) -name '$(2)'))
SCHEMAS  = $(wildcard schema/messages/*.json)
SOURCES := $(filter-out %_test.c $(NOT_LINKED) $(OTHER_PLATFORMS),$(call below,$(FOLDERS:%=src/%),*.c))
# The C++: shims around RE2 and std::to_chars. That around libprotobuf is a shared object of its own.
SHIMS   := $(filter-out src/serde/protobuf_%,$(call below,src,*.cc))
CLI     := $(filter-out %_test.c,$(call below,src/cli,*.c))
SIM     := $(filter-out %_test.c sim/seeds.c,$(call below,sim,*.c))
TESTS   := $(call below,src sim,*_test.c)

GEN_STAMP = $(B)/gen.stamp
TEST_BINS = $(TESTS:%.c=$(B)/%)
$(B)/%_test.o $(B)/test/%.o: private CFLAGS += $(call cflags,cmocka)

.PHONY: all build test check unit tidy clean print-libs sim
all: build
build: $(B)/dohle $(B)/libdohle-wire.a $(B)/compile_commands.json

# The checkout itself, also when a test runs make in a tree of symbolic links to it.
# The shell finds it, because make would split a path at its spaces.
ROOT = $$(dirname "$$(realpath Makefile)")

# For editors and clangd. A directory is newer than the file when a source was added or removed.
C_FILES = $(SOURCES) $(CLI) $(SIM) $(TESTS)
$(B)/compile_commands.json: Makefile $(sort $(dir $(C_FILES)))
	@mkdir -p $(@D)
	$(call step,GEN)tools/compile-commands "$(ROOT)" "$(CC) $(CPPFLAGS) -I. $(CSTD) $(WARN)" $(C_FILES) > $@.new
	@mv $@.new $@
	@$(if $(filter build,$(B)),ln -sf $@ compile_commands.json)

# ---- generated C: never committed --------------------------------------------------------------
# schemac reads schema/ and writes $(B)/gen/*.h (one per message) and $(B)/gen/*.c (tables).
$(B)/schemac: $(wildcard tools/schemac*.c tools/schemac*.h) tools/output.c tools/output.h
	@mkdir -p $(@D)
	$(call step,CC)$(HOSTCC) $(CSTD) $(WARN) -g1 -D_GNU_SOURCE -Itools -Isrc $(filter %.c,$^) -o $@ $(HOST_JSON)

TABLE_TOOLS = $(B)/metricc $(B)/configc $(B)/problemc $(B)/apic
$(TABLE_TOOLS): $(B)/%: tools/%.c tools/output.c tools/output.h
	@mkdir -p $(@D)
	$(call step,CC)$(HOSTCC) $(CSTD) $(WARN) -g1 -D_GNU_SOURCE $(filter %.c,$^) -o $@ $(HOST_JSON)

# The stamp is a piece of makefile that names the generated sources: make reads it, and makes it
# first if it is old. A generated file that would not change is not touched.
$(GEN_STAMP): $(B)/schemac $(TABLE_TOOLS) $(SCHEMAS) $(wildcard schema/*.json)
	@mkdir -p $(B)/gen/api
	$(call step,GEN)$(B)/schemac schema $(B)/gen && $(B)/metricc schema $(B)/gen && \
		$(B)/configc schema $(B)/gen && $(B)/problemc schema $(B)/gen && $(B)/apic schema $(B)/gen/api
	@echo "GEN_C =" $(B)/gen/*.c > $@

ifneq ($(MAKECMDGOALS),clean)
-include $(GEN_STAMP)
endif

$(B)/libgen.a: $(GEN_C:%.c=%.o)
	@rm -f $@
	$(call step,AR)$(AR) rcs $@ $^

$(B)/gen/%.o: $(B)/gen/%.c
	$(call step,CC)$(CC) $(CPPFLAGS) $(CFLAGS) -MMD -MP -c $< -o $@

# ---- objects, libraries, the program -----------------------------------------------------------
$(B)/%.o: %.c | $(GEN_STAMP)
	@mkdir -p $(@D)
	$(call step,CC)$(CC) $(CPPFLAGS) $(CFLAGS) -MMD -MP -c $< -o $@

$(B)/%.o: %.cc | $(GEN_STAMP)
	@mkdir -p $(@D)
	$(call step,CXX)$(CXX) $(CPPFLAGS) $(call cflags,re2) $(CXXFLAGS) -MMD -MP -c $< -o $@

# A folder is newer than the table when a file was added or removed.
CONSOLE_FILES = $(filter-out %.md,$(wildcard web/console/*.* web/console/vendor/*))
$(B)/gen/console_files.inc: $(CONSOLE_FILES) web/console web/console/vendor
	@mkdir -p $(@D)
	$(call step,GEN)for file in $(CONSOLE_FILES); do \
		printf '{"%s", %d, (const uint8_t[]){\n#embed "%s"\n}},\n' $${file#web} $$(wc -c < $$file) $$file; done > $@.new
	@mv $@.new $@
$(B)/src/console/web/web_file.o: $(B)/gen/console_files.inc
$(B)/src/serde/protobuf_shared.o: $(B)/src/serde/protobuf_adapter.so
# Debian's ccache does not know #embed, and would miss a change of the file.
$(addprefix $(B)/src/,console/web/web_file.o serde/protobuf_shared.o text/page_assets.o): private export CCACHE_DISABLE = 1

# It throws exceptions, so it has its own flags. Like libprotobuf it is not instrumented, except for libFuzzer.
# Its files are compiled as one, because libprotobuf's headers take most of the time.
ADAPTER_SOURCES := $(wildcard src/serde/protobuf_*.cc)
ADAPTER := $(B)/src/serde/protobuf_adapter.pic
$(ADAPTER): $(ADAPTER_SOURCES) $(wildcard src/serde/protobuf_*.h) src/schemas/proto_flat.h src/text/json_tree/json_tree.h src/text/json_tree/json_number.h
	@mkdir -p $(@D)
	$(call step,CXX)$(ADAPTER_CXX) -Isrc $(call cflags,protobuf) $(CXXSTD) -Wall -Wextra $(if $(STRICT),-Werror) -O1 -DNDEBUG $(filter-out -fPIE,$(HARDEN)) -fPIC -fvisibility=hidden \
		$(if $(FUZZ),-g1 $(SANFLAGS)) $(addprefix -include ,$(filter-out $<,$(ADAPTER_SOURCES))) -c $< -o $@

$(B)/src/serde/protobuf_adapter.so: $(ADAPTER)
	$(call step,LINK)$(ADAPTER_CXX) -shared $(if $(FUZZ),,-s) -Wl,-z,now,-z,relro,-z,noexecstack $^ $(call libs,protobuf) -o $@

# Another PLATFORM in the same folder needs a new archive, although no object is newer.
$(B)/platform.$(PLATFORM):
	@mkdir -p $(@D) && rm -f $(B)/platform.* && touch $@

$(B)/libdohle.a: $(SOURCES:%.c=$(B)/%.o) $(SHIMS:%.cc=$(B)/%.o) $(B)/platform.$(PLATFORM)
	@rm -f $@
	$(call step,AR)$(AR) rcs $@ $(filter %.o,$^)

# The wire library can be linked into a shared object. Without interposition, calls stay direct and are inlined.
PIC = $(if $(SANFLAGS),,-fPIC -fno-semantic-interposition)
$(B)/src/sys/memory.o: private CFLAGS += $(PIC)
$(B)/src/base/%.o $(B)/src/wire/%.o $(B)/src/record/%.o $(B)/src/text/%.o $(B)/gen/%.o: private CFLAGS += $(PIC)

$(B)/libdohle-wire.a: $(B)/src/sys/memory.o $(filter $(B)/src/base/% $(B)/src/wire/% $(B)/src/record/% $(B)/src/text/%,$(SOURCES:%.c=$(B)/%.o)) $(B)/libgen.a
	@rm -f $@
	$(call step,AR)$(AR) rcs $@ $(filter %.o,$^) $(GEN_C:%.c=%.o)

$(B)/libsim.a: $(SIM:%.c=$(B)/%.o)
	@rm -f $@
	$(call step,AR)$(AR) rcs $@ $^

# The commands without main(), so that their tests can link them.
$(B)/libcli.a: $(filter-out $(B)/src/cli/program/main.o,$(CLI:%.c=$(B)/%.o))
	@rm -f $@
	$(call step,AR)$(AR) rcs $@ $^

LINK_ALL = -Wl,--start-group $(B)/libdohle.a $(B)/libgen.a -Wl,--end-group

# The commit is in an object of its own, whose source is rewritten only when it would change.
$(B)/commit.c: FORCE
	@mkdir -p $(@D)
	@"$(ROOT)/tools/commit-id" $@

$(B)/commit.o: $(B)/commit.c
	$(call step,CC)$(CC) $(CFLAGS) -DDOHLE_BUILD='"unguided"' -c $< -o $@

.PHONY: FORCE

# The variants for packages are linked from the same objects.
$(B)/dohle-shared-openssl $(B)/guided/dohle-shared-openssl: SHARED_OPENSSL = 1
# For packaging/bundle.py: looks for libraries in ../lib first, and runs on glibc 2.34. Packed
# relocations would need 2.36, and the static libgcc 2.35.
$(B)/dohle-portable $(B)/guided/dohle-portable: private PORTABLE = 1
$(B)/dohle-portable $(B)/guided/dohle-portable: private LDFLAGS += -Wl,--disable-new-dtags,-rpath,'$$ORIGIN/../lib'
# It contains libprotobuf, since the shared one would need the system's libstdc++.
$(B)/dohle-portable $(B)/guided/dohle-portable: private PROTOBUF = $(ADAPTER) -l:libprotobuf.a
$(B)/dohle-portable $(B)/guided/dohle-portable: $(B)/src/serde/protobuf_linked.o $(ADAPTER)
# The rename lets running tests start the program while an edit makes another suite link it again.
$(B)/dohle $(B)/dohle-shared-openssl $(B)/dohle-portable: $(CLI:%.c=$(B)/%.o) $(B)/commit.o $(B)/libdohle.a $(B)/libgen.a
	$(call step,LINK)$(CC) $(LDFLAGS) $(filter %.o,$^) $(LINK_ALL) $(PROTOBUF) $(LIBS) -o $@.new
	@mv $@.new $@

# One file that needs no library and loads none. Debian has no static isa-l, so crc_plain.c replaces
# crc.c. These objects precede the archives, whose versions of them are then not linked.
# It lacks every feature that loads a library. packaging/cross builds the complete static program.
STATIC_OBJECTS := $(patsubst %.c,$(B)/static/%.o,src/record/crc_plain.c $(shell grep -rlw --include='*.c' DOHLE_STATIC src))
$(B)/static/%.o: %.c | $(GEN_STAMP)
	@mkdir -p $(@D)
	$(call step,CC)$(CC) $(CPPFLAGS) -DDOHLE_STATIC $(CFLAGS) -MMD -MP -c $< -o $@

$(B)/dohle-static: private STATIC = 1
$(B)/dohle-static: $(B)/src/cli/program/main.o $(B)/commit.o $(STATIC_OBJECTS) $(B)/libcli.a $(B)/libdohle.a $(B)/libgen.a
	$(call step,LINK)$(CC) $(LDFLAGS) -static-pie $(filter %.o,$^) $(B)/libcli.a $(LINK_ALL) \
		$(filter-out -lisal,$(filter -l%,$(LIBS))) -o $@

# The program of PLATFORM=posix beside the usual one. Its own objects precede the archive, whose
# Linux files are then not linked.
$(B)/posix/dohle: $(PLATFORM_posix:%.c=$(B)/%.o) $(CLI:%.c=$(B)/%.o) $(B)/commit.o $(B)/libdohle.a $(B)/libgen.a
	@mkdir -p $(@D)
	$(call step,LINK)$(CC) $(LDFLAGS) $(DARWIN_RULES) $(filter %.o,$^) $(LINK_ALL) $(LIBS) -o $@

# For test/node/platform.
$(B)/posix/platform_test: $(B)/src/sys/platform/platform_test.o $(B)/test/lib/cmocka_hooks.o
$(B)/posix/rules: $(B)/test/node/platform/rules.o
$(B)/posix/platform_test $(B)/posix/rules: $(PLATFORM_posix:%.c=$(B)/%.o) $(B)/libdohle.a
	@mkdir -p $(@D)
	$(call step,LINK)$(CC) $(LDFLAGS) $(DARWIN_RULES) $(filter %.o,$^) $(B)/libdohle.a -Wl,--no-as-needed $(call libs,cmocka) -o $@

# ---- profile-guided programs: packaging/README.md -----------------------------------------------
# Only the code that Produce and Fetch requests run is compiled again: in training/ with counters, and then in
# guided/ with their values. These objects precede the archives, whose versions of them are then not linked.
GUIDED_FOLDERS = base wire record sys sys/platform io io/posix net net/* broker core/replication \
                 $(addprefix log/,directory format journal partition segment shard) \
                 $(addprefix broker/,activity fetch follower node produce quota replica shard)
GUIDED ?= $(filter $(wildcard $(GUIDED_FOLDERS:%=src/%/*.c)),$(SOURCES)) src/core/fetch_wait.c src/security/tls/tls_session.c
UNGUIDED = $(CLI:%.c=$(B)/%.o) $(B)/libdohle.a $(B)/libgen.a
# gcc identifies a file's counters and static functions by -dumpbase, which ccache does not take into account.
# The ordinary objects are checked for warnings. The counters cause false ones.
COMPILE_GUIDED = CCACHE_DISABLE=1 $(CC) $(CPPFLAGS) $(CFLAGS) -Wno-error -Wno-maybe-uninitialized -dumpbase $(B)/profile/$* -c $< -o $@

$(B)/training/%.o: %.c | $(GEN_STAMP)
	@mkdir -p $(@D)
	$(call step,CC)$(COMPILE_GUIDED) -MMD -MP -fprofile-generate -fprofile-update=atomic

$(B)/training/dohle: $(GUIDED:%.c=$(B)/training/%.o) $(UNGUIDED) | $(B)/commit.o
	$(call step,LINK)$(CC) $(LDFLAGS) -fprofile-generate $(filter %.o,$^) $(B)/commit.o $(LINK_ALL) $(LIBS) -o $@

# EMULATOR is the command that runs the output of a cross compiler.
$(B)/profile/complete: $(GUIDED:%.c=$(B)/training/%.o) packaging/train.py | $(B)/training/dohle
	@rm -rf $(@D)
	$(call step,RUN)python3 packaging/train.py $(EMULATOR) $(B)/training/dohle
	@touch $@

# With partial training, a function that the load did not run is optimized as usual, instead of for size.
$(B)/guided/%.o: %.c $(B)/profile/complete
	@mkdir -p $(@D)
	$(call step,CC)$(COMPILE_GUIDED) -flto -fprofile-use -fprofile-partial-training -Werror=missing-profile

$(B)/guided/commit.o: $(B)/commit.c
	@mkdir -p $(@D)
	$(call step,CC)$(CC) $(CFLAGS) -DDOHLE_BUILD='"profile-guided"' -c $< -o $@

GUIDED_PROGRAMS = $(addprefix $(B)/guided/,dohle dohle-shared-openssl dohle-portable)
ifeq ($(B),build)
# Like a package, it needs objects that are optimized throughout.
$(GUIDED_PROGRAMS): FORCE
	@$(MAKE) --no-print-directory B=$(B)/optimized $(B)/optimized/guided/$(@F)
	@mkdir -p $(@D) && ln -f $(B)/optimized/guided/$(@F) $@
else
$(GUIDED_PROGRAMS): $(GUIDED:%.c=$(B)/guided/%.o) $(B)/guided/commit.o $(UNGUIDED)
	$(call step,LINK)$(CC) $(LDFLAGS) -flto=auto $(SECTIONS) $(filter %.o,$^) $(LINK_ALL) $(PROTOBUF) $(LIBS) -o $@
endif

# ---- the simulator: make sim ARGS="FIRST COUNT [--world=controller] [--trace] [--twice]" -----------
$(B)/sim/seeds: $(B)/sim/seeds.o $(B)/libsim.a $(B)/libcli.a $(B)/libdohle.a $(B)/libgen.a
	$(call step,LINK)$(CC) $(LDFLAGS) $< -Wl,--start-group $(B)/libsim.a $(B)/libcli.a $(B)/libdohle.a $(B)/libgen.a -Wl,--end-group $(LIBS) -o $@

sim: $(B)/sim/seeds
	@$< $(ARGS)

# ---- tests: src/x/y_test.c is a cmocka program over libdohle.a -----------------------------------
TEST_LIBRARIES = $(B)/test/lib/cmocka_hooks.o $(B)/libcli.a $(B)/libsim.a $(B)/libdohle.a $(B)/libgen.a
LINK_TEST = $(filter %.o,$^) -Wl,--start-group $(filter %.a,$^) -Wl,--end-group $(LIBS) -Wl,--no-as-needed $(call libs,cmocka) -o $@

$(TEST_BINS): $(B)/%: $(B)/%.o $(TEST_LIBRARIES)
	$(call step,LINK)$(CC) $(LDFLAGS) $(LINK_TEST)

# The runner links only one program for each folder: `$(B)/src/x/unit-tests y_test` does what $(B)/src/x/y_test does.
# These tests replace functions, which must not affect others. So they keep their own programs, which the folder's program starts.
ALONE = $(addprefix $(B)/,src/io/posix/object/folder_test src/io/posix/posix_kernel_test src/record/crc_plain_test \
        sim/scenarios/controller_gate_test sim/scenarios/group_gate_test)

# A test's object, with its main() renamed.
$(B)/%_test.part: $(B)/%_test.o
	@[ "$$($(NM) --extern-only --defined-only --format=just-symbols $< | grep -v '^__')" = main ] || \
		{ echo "$*_test.c has global symbols besides main. Make them static, or add the test to ALONE in the Makefile." >&2; exit 1; }
	@$(OBJCOPY) --redefine-sym main=$(*F)_test_main $< $@

FOLDER_TESTS = $(addsuffix unit-tests,$(sort $(dir $(TEST_BINS))))
$(foreach test,$(TEST_BINS),$(eval $(dir $(test))unit-tests: $(test)$(if $(filter $(test),$(ALONE)),,.part)))
$(FOLDER_TESTS): private TESTING = 1
$(FOLDER_TESTS): test/lib/unit_tests.c $(TEST_LIBRARIES)
	$(call step,LINK)$(CC) $(CFLAGS) -D_GNU_SOURCE -D'UNIT_TESTS=$(patsubst %.part,UNIT_TEST(%),$(notdir $(filter %.part,$^)))' \
		$(LDFLAGS) $(filter %.c %.part,$^) $(LINK_TEST)

# The runner starts its own makes, and tests the program in build/.
test check:
	@env -u MAKEFLAGS -u MAKELEVEL -u B ./dev test $(ARGS)

# One folder's unit tests: make test-log
test-%: $(TEST_BINS)
	@set -e; for t in $(filter $(B)/src/$*/% $(B)/$*/%,$(TEST_BINS)); do echo "== $$t"; $$t; done

unit: $(TEST_BINS)
	@set -e; for t in $^; do echo "== $$t"; $$t; done

# ---- benchmarks: bench/x.c is a program over the libraries and bench/lib/; make bench-x builds build/bench/x
$(B)/bench/%.o: CPPFLAGS += -I.
$(B)/libbench.a: $(patsubst %.c,$(B)/%.o,$(wildcard bench/lib/*.c))
	@rm -f $@
	$(call step,AR)$(AR) rcs $@ $^

$(B)/bench/%: $(B)/bench/%.o $(B)/libbench.a $(B)/libdohle.a $(B)/libgen.a
	$(call step,LINK)$(CC) $(LDFLAGS) $< $(B)/libbench.a $(LINK_ALL) $(LIBS) -o $@

$(B)/bench/producer: LIBS += $(call libs,rdkafka)
$(B)/bench/cloud_disk: private LIBS += $(call libs,fuse3)
bench-%: $(B)/bench/% ;
.PRECIOUS: $(B)/bench/%

# ---- the library, for others -----------------------------------------------------------------------
# The public header as one file, with the structs of all messages.
$(B)/include/dohle-wire.h: include/dohle-wire.h tools/flatten $(wildcard src/base/*.h src/wire/*.h src/text/*.h) $(B)/libgen.a
	@mkdir -p $(@D)
	$(call step,GEN)FLATTEN_PATH=src:$(B) tools/flatten $< $(filter-out %/config_table.h %/metrics.h %/problems.h %/runs.h,$(wildcard $(B)/gen/*.h)) > $@.new
	@mv $@.new $@

VERSION = $(shell sed -n 's/^\#define DOHLE_VERSION  *"\(.*\)".*/\1/p' src/cli/version.h)

.PHONY: install
install: build $(B)/include/dohle-wire.h
	install -d "$(DESTDIR)$(PREFIX)"/bin "$(DESTDIR)$(PREFIX)"/include "$(DESTDIR)$(PREFIX)"/lib/pkgconfig
	install -d "$(DESTDIR)$(PREFIX)"/share/bash-completion/completions "$(DESTDIR)$(PREFIX)"/share/zsh/site-functions \
		"$(DESTDIR)$(PREFIX)"/share/man/man1
	install -m 755 $(B)/dohle "$(DESTDIR)$(PREFIX)"/bin/
	install -m 644 $(B)/include/dohle-wire.h "$(DESTDIR)$(PREFIX)"/include/
	install -m 644 $(B)/libdohle-wire.a "$(DESTDIR)$(PREFIX)"/lib/
	sed -e 's|@PREFIX@|$(PREFIX)|' -e 's|@VERSION@|$(VERSION)|' include/dohle-wire.pc.in > "$(DESTDIR)$(PREFIX)"/lib/pkgconfig/dohle-wire.pc
	$(B)/dohle completions bash > "$(DESTDIR)$(PREFIX)"/share/bash-completion/completions/dohle
	$(B)/dohle completions zsh > "$(DESTDIR)$(PREFIX)"/share/zsh/site-functions/_dohle
	$(B)/dohle man > "$(DESTDIR)$(PREFIX)"/share/man/man1/dohle.1

# ---- fuzzing: test/fuzz/x.c is a target of libFuzzer; test/fuzz/run builds (clang, FUZZ=1) and runs them
LINK_FUZZ = -Wl,--start-group $(B)/libcli.a $(B)/libdohle.a $(B)/libgen.a -Wl,--end-group
FUZZ_FILES := $(wildcard test/fuzz/*.h test/fuzz/serde/*)
$(B)/fuzz/%: test/fuzz/%.c $(FUZZ_FILES) $(B)/libcli.a $(B)/libdohle.a $(B)/libgen.a
	@mkdir -p $(@D)
	$(call step,LINK)$(CC) $(CPPFLAGS) $(CFLAGS) -fsanitize=fuzzer -fsanitize-link-c++-runtime $(LDFLAGS) $< $(LINK_FUZZ) $(LIBS) -o $@

# The same targets without libFuzzer, for ./dev test.
$(B)/replay/%: test/fuzz/%.c test/fuzz/replay/replay.c $(FUZZ_FILES) $(B)/libcli.a $(B)/libdohle.a $(B)/libgen.a
	@mkdir -p $(@D)
	$(call step,LINK)$(CC) $(CPPFLAGS) $(CFLAGS) $(LDFLAGS) $(filter %.c,$^) $(LINK_FUZZ) $(LIBS) -o $@

.PHONY: fuzz
fuzz:
	@test/fuzz/run $(ARGS)

# ---- the rules that a program can check ---------------------------------------------------------
tidy: build $(B)/include/dohle-wire.h
	@tools/tidy $(B) --lint

# What a program over libdohle.a is linked with, for suites that build one of their own.
print-libs:
	@echo $(LIBS)

clean:
	rm -rf $(B)

# Only this build's own dependency files: other builds live below build/ and may be running.
-include $(shell find $(addprefix $(B)/,src gen sim bench test static training) -type f -name '*.d' 2>/dev/null)
