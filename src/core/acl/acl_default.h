/* acl_default.h - how a command learns who may use a resource that no ACL covers. Pure. */
#pragma once

/* Like Kafka, a broker lists this config only if it is set, and hides its value. */
#define ACL_DEFAULT_CONFIG "allow.everyone.if.no.acl.found"

/* If DescribeConfigs for a broker names this key, the result has just two entries: the caller's
 * principal under this key, and ACL_DEFAULT_CONFIG as "true" or "false". Like DescribeAcls, this
 * needs the Describe permission on the cluster. */
#define ACL_DEFAULT_CALLER_KEY "dohle.caller.principal"

/* If the request names this key too, a third entry has acl_groups_readers_name() of the cluster. */
#define ACL_DEFAULT_READERS_KEY "dohle.group.readers"
