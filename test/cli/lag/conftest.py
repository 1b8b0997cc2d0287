import sys

from dohle import ROOT

sys.path += [str(ROOT / "test" / folder) for folder in ("cluster/console", "cluster/metrics", "security/acls")]
