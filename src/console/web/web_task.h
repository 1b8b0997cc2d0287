/* web_task.h - one run of a task, for the files that implement tasks. README.md lists them. */
#pragma once

#include "admin/talk.h"
#include "console/web/web_call.h"
#include "text/json_writer.h"

struct task {
    struct talk talk;
    struct web_call *call;
    struct json_writer result;
    char problem[512]; /* Of locate(). */
    FILE *errors;      /* In memory. */
};

/* In web_search.c. It writes `result`, or reports an error to `talk` and returns false. */
bool web_task_search(struct task *task);

/* In web_admin.c. Each writes `result`, or reports an error to `talk` and returns false. */
bool web_task_login(struct task *task);
bool web_task_topic_access(struct task *task);
bool web_task_users(struct task *task);
bool web_task_add_acls(struct task *task);
bool web_task_acl_loss(struct task *task);
bool web_task_add_partitions(struct task *task);
bool web_task_set_password(struct task *task);
bool web_task_remove_user(struct task *task);

/* In web_forms.c. The same. */
bool web_task_read_configs(struct task *task);
bool web_task_read_quota(struct task *task);
bool web_task_read_time(struct task *task);
