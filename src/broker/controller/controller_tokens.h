/* controller_tokens.h - the controller's state for delegation tokens, created on first use. */
#pragma once

#include "base/base.h"

struct controller;

/* Removes expired tokens when due; only while active. Returns when to call it next. */
int64_t controller_tokens_turn(struct controller *c);

void controller_tokens_free(struct controller *c);
