/* Preloaded into a server: the affinity mask seems to have TEST_CPUS CPUs. */
#define _GNU_SOURCE
#include <sched.h>
#include <stdlib.h>

int sched_getaffinity(pid_t pid, size_t cpusetsize, cpu_set_t *cpuset)
{
    (void)pid;
    const char *count = getenv("TEST_CPUS");
    CPU_ZERO_S(cpusetsize, cpuset);
    for (long cpu = count == NULL ? 1 : strtol(count, NULL, 10); cpu-- > 0;)
        CPU_SET_S(cpu, cpusetsize, cpuset);
    return 0;
}
