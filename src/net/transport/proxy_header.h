/* proxy_header.h - recognises the PROXY protocol of load balancers, which is not supported. */
#pragma once

#include "base/view.h"

/* If the first bytes of a connection, at least four, are the start of a PROXY header: the reason
 * for closing it, as constant text. Otherwise NULL. */
const char *proxy_header_problem(struct view bytes);
