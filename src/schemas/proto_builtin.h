/* proto_builtin.h - the .proto files that a schema may import without a reference. */
#pragma once

/* Static source text, or NULL. Those in google/protobuf/ declare their types without fields. */
const char *proto_builtin(const char *path);
