# build/package/TARGET/dohle, linked with what libraries.mk has built for the same TARGET:
#
#   make -f packaging/cross/program.mk TARGET=x86_64-musl

O        := build/package/$(TARGET)
B        := $(O)/objects
CC       := $(O)/bin/cc -isystem $(O)/include
CXX      := $(O)/bin/c++ -isystem $(O)/include
HOSTCC   := gcc
# The libraries are in $(O), so only the generators ask the system.
PKG_CONFIG      := true
HOST_PKG_CONFIG := pkg-config
# Zig defines NDEBUG when it optimizes, but Dohle keeps its assertions.
CPPFLAGS := -DDOHLE_STATIC -DDOHLE_LINKED -UNDEBUG
OPT      ?= -O2

include Makefile
.DEFAULT_GOAL := $(O)/dohle

ifneq ($(APPLE),)
HARDEN := $(filter-out -fstack-clash-protection,$(HARDEN))
PIC     =
LINK    = -Wl,-dead_strip
else
# musl's macros for IPv6 addresses cast const away.
WARN   += -Wno-cast-qual
# Compiled without builtins, so that the compiler does not turn a function into a call of itself.
LIBC    = packaging/cross/string.c
$(B)/packaging/cross/string.o: private CFLAGS += -fno-builtin
# musl takes the default size of a thread's stack from here. This is glibc's.
LINK    = -static -pie -Wl,--gc-sections -Wl,-z,now -Wl,-z,relro -Wl,-z,stack-size=8388608
endif

CFLAGS   += $(HARDEN)
CXXFLAGS += $(HARDEN)

PROGRAM_SOURCES := $(filter-out src/record/crc.c src/serde/protobuf_shared.c,$(SOURCES)) $(NOT_LINKED) $(CLI) $(LIBC)
OBJECTS := $(PROGRAM_SOURCES:%.c=$(B)/%.o) $(SHIMS:%.cc=$(B)/%.o) $(ADAPTER_SOURCES:%.cc=$(B)/%.o) $(GEN_C:%.c=%.o) $(B)/commit.o
$(OBJECTS): $(O)/headers
$(ADAPTER_SOURCES:%.cc=$(B)/%.o): private CXXFLAGS += -fexceptions -frtti -DNDEBUG -Wno-unused-parameter

# Zig compiles the C and C++ libraries when it first links for a target. -O2 is for those: with -Os, its memcpy copies single bytes.
$(O)/dohle: $(OBJECTS) $(wildcard $(O)/lib/*.a)
	$(call step,LINK)$(O)/bin/c++ -O2 -s $(LINK) $(OBJECTS) $(filter %.a,$^) -o $@
