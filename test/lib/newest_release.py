"""The newest release: today's build must upgrade from it node by node, and CI lints the code that is newer."""
RELEASE = "bfcd1176"  # 0.7.0
