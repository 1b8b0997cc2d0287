/* system.c - see system.h. */
#include "cli/system.h"

#include "io/posix/posix.h"

const struct cli_system *cli_system;

struct io *cli_new_io(struct mem *mem)
{
    return cli_system != NULL ? cli_system->new_io(cli_system->context) : posix_new(mem);
}
