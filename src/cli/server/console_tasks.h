/* console_tasks.h - the web console's `task` call: health, lag and previews, by the code that the
 * commands use. No task changes anything. console/web/README.md lists them. */
#pragma once

#include "console/web/web.h"

/* Runs the task that the call's input names, as the console's user. False: the error response is
 * set. Blocks for up to the timeout of a command. */
bool console_tasks_run(struct web_call *call);
