/* capacity_test.c - cgroup layouts of hosts and containers, as files in a temporary directory. */
#include "sys/capacity.h"

#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define V2_MOUNT "30 20 0:26 / v2 rw shared:4 master:1 - cgroup2 cgroup2 rw,nsdelegate\n"

static int enter_directory(void **state)
{
    *state = strdup("/tmp/dohle-capacity-XXXXXX");
    return *state == NULL || mkdtemp(*state) == NULL ? -1 : chdir(*state);
}

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *walk)
{
    return remove(path);
}

static int remove_directory(void **state)
{
    int result = nftw(*state, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
    free(*state);
    return result;
}

static void put(const char *path, const char *text)
{
    for (const char *slash = path; (slash = strchr(slash, '/')) != NULL; slash++) {
        char parent[128];
        (void)snprintf(parent, sizeof(parent), "%.*s", (int)(slash - path), path);
        (void)mkdir(parent, 0700);
    }
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static void expect_limits(uint64_t cpus, uint64_t memory_bytes)
{
    struct capacity capacity = capacity_of_cgroups(".");
    assert_int_equal(capacity.cpus, cpus);
    assert_int_equal(capacity.memory_bytes, memory_bytes);
}

static void v2_takes_the_lowest_ancestor(void **state)
{
    put("mountinfo", "20 1 8:1 / . rw - ext4 /dev/sda1 rw\n" V2_MOUNT);
    put("cgroup", "0::/pod/cri:one\n");
    put("cpu.max", "100000 100000\n"); /* Above the mount point. */
    put("v2/pod/cri:one/cpu.max", "max 100000\n");
    put("v2/pod/cri:one/memory.max", "max\n");
    expect_limits(UINT64_MAX, UINT64_MAX);
    put("v2/pod/cri:one/cpu.max", "400000 50000\n");
    put("v2/pod/memory.max", "8589934592\n");
    expect_limits(8, 8589934592);
    put("v2/pod/cpu.max", "250000 100000\n");
    put("v2/pod/cri:one/memory.high", "4096\n");
    expect_limits(3, 4096);
}

static void v2_in_a_namespace(void **state)
{
    put("mountinfo", V2_MOUNT);
    put("cgroup", "0::/\n");
    put("v2/cpu.max", "10000 100000\n");
    expect_limits(1, UINT64_MAX);
    put("cgroup", "0::/../other\n");
    expect_limits(UINT64_MAX, UINT64_MAX);
}

static void v1_with_a_mounted_subtree(void **state)
{
    put("mountinfo", "31 20 0:27 /a\\134x2db c\\040pu rw - cgroup cgroup rw,cpu,cpuacct\n"
                     "32 20 0:27 /a sibling rw - cgroup cgroup rw,cpu,cpuacct\n"
                     "33 20 0:28 / memory rw - cgroup cgroup rw,memory\n" V2_MOUNT);
    put("cgroup", "3:cpuset:/other\n2:memory:/own\n1:cpu,cpuacct:/a\\x2db/child\n0::/\n");
    put("c pu/child/cpu.cfs_quota_us", "-1\n");
    put("c pu/child/cpu.cfs_period_us", "100000\n");
    put("c pu/cpu.cfs_quota_us", "400000\n");
    put("c pu/cpu.cfs_period_us", "100000\n");
    put("sibling/cpu.cfs_quota_us", "100000\n");
    put("sibling/cpu.cfs_period_us", "100000\n");
    put("memory/memory.limit_in_bytes", "9223372036854771712\n");
    put("memory/own/memory.limit_in_bytes", "8192\n");
    put("memory/other/memory.limit_in_bytes", "4096\n");
    expect_limits(4, 8192);
}

static void missing_or_malformed_files_set_no_limit(void **state)
{
    expect_limits(UINT64_MAX, UINT64_MAX);
    put("cgroup", "\n1:cpu\n0::/");
    expect_limits(UINT64_MAX, UINT64_MAX);
    put("mountinfo", "\n1 2 3\n1 2 3 /\\0 v2\\ rw - cgroup2\n" V2_MOUNT);
    put("v2/cpu.max", "100000 0\n");
    put("v2/memory.max", "");
    expect_limits(UINT64_MAX, UINT64_MAX);
}

#define IN_DIRECTORY(test) cmocka_unit_test_setup_teardown(test, enter_directory, remove_directory)

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_DIRECTORY(v2_takes_the_lowest_ancestor),
        IN_DIRECTORY(v2_in_a_namespace),
        IN_DIRECTORY(v1_with_a_mounted_subtree),
        IN_DIRECTORY(missing_or_malformed_files_set_no_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
