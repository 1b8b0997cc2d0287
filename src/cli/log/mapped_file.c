/* mapped_file.c - see mapped_file.h. An access to an unreadable page raises SIGBUS. Its handler
 * maps zeros in the page's place, and the access is repeated. */
#include "cli/log/mapped_file.h"

#include <errno.h>
#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

struct mapped_file {
    struct mapped_file *next;
    struct mem *mem;
    uint8_t *bytes;
    uint32_t size_bytes, page_bytes, page_count;
    volatile uint32_t unreadable_count;
    uint32_t unreadable_at_open;
    volatile bool unreadable[]; /* By page. */
};

static struct mapped_file *volatile open_files;

static void replace_page(int signal_number, siginfo_t *info, void *context)
{
    (void)context;
    for (struct mapped_file *file = open_files; file != NULL; file = file->next) {
        uintptr_t page = ((uintptr_t)info->si_addr - (uintptr_t)file->bytes) / file->page_bytes;
        if (page >= file->page_count) continue;
        if (mmap(file->bytes + page * file->page_bytes, file->page_bytes, PROT_READ,
                 MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) == MAP_FAILED)
            break;
        file->unreadable[page] = true;
        file->unreadable_count++;
        return;
    }
    (void)signal(signal_number, SIG_DFL);
    (void)raise(signal_number);
}

struct mapped_file *mapped_file_open(struct mem *mem, int fd, uint32_t size_bytes)
{
    uint32_t page_bytes = (uint32_t)getpagesize();
    uint32_t page_count = (size_bytes - 1) / page_bytes + 1;
    /* Mapped privately: FUSE with direct_io rejects shared mappings. */
    void *bytes = mmap(NULL, size_bytes, PROT_READ, MAP_PRIVATE, fd, 0);
    if (bytes == MAP_FAILED) return NULL;
    struct mapped_file *file = mem_get(mem, sizeof(*file) + page_count);
    if (file == NULL) {
        (void)munmap(bytes, size_bytes);
        errno = ENOMEM;
        return NULL;
    }
    file->next = open_files;
    file->mem = mem;
    file->bytes = bytes;
    file->size_bytes = size_bytes;
    file->page_bytes = page_bytes;
    file->page_count = page_count;
    open_files = file;
    struct sigaction action = {.sa_sigaction = replace_page, .sa_flags = SA_SIGINFO};
    (void)sigaction(SIGBUS, &action, NULL);
    for (size_t page = 0; page < page_count; page++)
        (void)*(const volatile uint8_t *)(file->bytes + page * page_bytes);
    file->unreadable_at_open = file->unreadable_count;
    return file;
}

void mapped_file_close(struct mapped_file *file)
{
    if (file == NULL) return;
    struct mapped_file *volatile *link = &open_files;
    while (*link != file)
        link = &(*link)->next;
    *link = file->next;
    (void)munmap(file->bytes, file->size_bytes);
    mem_put(file->mem, file, sizeof(*file) + file->page_count);
}

struct view mapped_file_bytes(const struct mapped_file *file)
{
    return view_of(file->bytes, file->size_bytes);
}

bool mapped_file_unreadable(const struct mapped_file *file, uint32_t from, struct mapped_range *out)
{
    if (file == NULL || file->unreadable_count == 0 || from >= file->size_bytes) return false;
    uint32_t page = from / file->page_bytes;
    while (page < file->page_count && !file->unreadable[page])
        page++;
    if (page == file->page_count) return false;
    out->start = MAX(page * file->page_bytes, from);
    while (page < file->page_count && file->unreadable[page])
        page++;
    out->end = page == file->page_count ? file->size_bytes : page * file->page_bytes;
    return true;
}

bool mapped_file_failed_later(const struct mapped_file *file)
{
    return file != NULL && file->unreadable_count > file->unreadable_at_open;
}
