/* pool.h - what the event loop of posix.c and the object store need from each other. */
#pragma once

#include "io/posix/posix_inside.h"

/* The posix implementation of io_object_open(). */
int object_pool_open(struct io *io,
                     const struct io_object_config *config,
                     struct io_object_store **out,
                     char *error);

/* posix.c: queues a finished operation for delivery by the event loop. Any thread. */
void posix_finish(struct posix *p, struct io_op *op);
