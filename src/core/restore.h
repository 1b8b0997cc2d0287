/* restore.h - what `dohle restore`, `dohle mirror` and a broker agree on. Pure. */
#pragma once

/* A topic config. While it is not empty, the topic accepts only writes at given offsets. */
#define RESTORE_CONFIG "dohle.restore.id"

/* How its value begins for a mirror topic. */
#define RESTORE_MIRROR_PREFIX "mirror/"

/* Its value during a promotion. The controller removes no other value of a mirror. */
#define RESTORE_PROMOTING_ID RESTORE_MIRROR_PREFIX "promoting"

/* Its value while a demotion saves diverged records. See also replication/tail_order.h. */
#define RESTORE_DEMOTING_ID RESTORE_MIRROR_PREFIX "demoting"

/* The group whose offsets hold a mirror's state (admin/tasks/mirror_checkpoints.h). Their metadata
 * may be as long as any string, whatever offset.metadata.max.bytes is. */
#define MIRROR_GROUP "__dohle_mirror"

/* The base offset with which the first batch of a RestorePosition is sent. A broker rejects it if
 * it does not know that tagged field. */
#define RESTORE_MARKED_OFFSET 1U
