/* config_login.h - recognizes a login inside a URL, which makes any config a secret. Pure. */
#pragma once

#include "base/view.h"

/* A password need not be encoded, so any '@' after a scheme counts, except in a file URL's path. In
 * a config that is named after a URL or an endpoint, the scheme may be missing. */
bool config_login_in(struct view name, struct view value);
