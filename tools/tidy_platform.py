"""Keep what differs between operating systems in src/sys/platform.

Elsewhere in src/, a file may call only the functions of the C library that tools/tidy-portable lists. It may not use another
system header, a constant or a path of one system, or a condition on the system.
"""
import re
from collections.abc import Iterator, Set
from pathlib import Path

LAYER = "src/sys/platform/"
EXCEPTIONS = (
    "src/record/crc_plain.c",  # It chooses by CPU, and is in libdohle-wire, which has no platform layer.
    "src/serde/protobuf_shared.c",  # Builds for glibc load the adapter from a file in memory.
)
PORTABLE_CALLS = frozenset(re.sub(r"#.*", "", (Path(__file__).parent / "tidy-portable").read_text()).split())
PORTABLE_SYSTEM_HEADERS = ("ioctl", "mman", "resource", "socket", "stat", "statvfs", "time", "types", "uio", "un")
RULES = {
    "a header of one system":
        rf"#\s*include\s*<(?:sys/(?!(?:{'|'.join(PORTABLE_SYSTEM_HEADERS)})\.h)|(?:linux|asm|bits|gnu|mach|mach-o|libkern)/"
        r"|(?:byteswap|elf|endian|error|execinfo|features|libproc|link|malloc|mntent|sched|semaphore|spawn|syscall|windows)\.h)[^>]*>",
    "a condition on the system":
        r"(?i)\b_+(?:linux|gnu_linux|apple|mach|elf|unix|glibc|musl|\w*bsd|android|cygwin|win32|win64)(?:_\w*)?\b|\bTARGET_OS_\w+",
    "a name of one system":
        r"\b(?:EPOLL\w+|EFD_\w+|SFD_\w+|MFD_\w+|SYS_\w+|RWF_\w+|STATX_\w+|FALLOC_\w+|SYNC_FILE_RANGE_\w+|SOCK_(?:CLOEXEC|NONBLOCK|SEQPACKET)"
        r"|SO_(?:PEERCRED|REUSEPORT|NOSIGPIPE)|MSG_(?:MORE|CMSG_CLOEXEC)|TCP_(?:CORK|QUICKACK|KEEPIDLE|USER_TIMEOUT|DEFER_ACCEPT)|POLLRDHUP"
        r"|O_(?:DIRECT|NOATIME|PATH|TMPFILE)|F_(?:OFD_\w+|FULLFSYNC|[GS]ETPIPE_SZ)|MAP_(?:POPULATE|HUGETLB|STACK)|AT_EMPTY_PATH"
        r"|CLOCK_(?:BOOTTIME|\w+_COARSE)|SIGRT(?:MIN|MAX)|st_[acm]tim(?:espec)?|HOST_NAME_MAX|TEMP_FAILURE_RETRY"
        r"|E(?:UCLEAN|NONET|REMOTEIO|NOMEDIUM|BADFD|NOKEY|RESTART))\b",
    "a clock that counts sleep on macOS, unlike clock_now_us()": r"\bCLOCK_MONOTONIC\b",
    "a path of one system": r'"/(?:proc|sys)[/"]',
}


def applies_to(path: str) -> bool:
    return path.startswith("src/") and not path.startswith((LAYER, *EXCEPTIONS)) and not path.endswith("_test.c")


def check_text(text: str) -> Iterator[str]:
    """Comments may name anything."""
    code = re.sub(r'("(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\')|/\*.*?\*/|//[^\n]*',
                  lambda found: found[1] or "\n" * found[0].count("\n"), text, flags=re.DOTALL)
    for what, pattern in RULES.items():
        for found in re.finditer(pattern, code):
            line = code.count("\n", 0, found.start()) + 1
            yield f"line {line}: {found[0]} is {what}; use {LAYER}platform.h"


def check_calls(text: str, undefined: Set[str], libc: Set[str]) -> Iterator[str]:
    """`undefined` are the symbols that the file's object needs. Those that its text does not name are the compiler's choice."""
    names = {re.sub(r"^__(?:isoc\d\d_)?|_chk$|_2$", "", symbol) for symbol in undefined & libc}
    for name in sorted(names & set(re.findall(r"\w+", text)) - PORTABLE_CALLS):
        yield f"{name}() is not in tools/tidy-portable; use {LAYER}platform.h, or list it if glibc, musl and macOS 11 all have it"
