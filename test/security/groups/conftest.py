"""The cases use the cluster and the table of security/acls, and the programs of earlier releases."""
import sys

from dohle import ROOT

sys.path += [str(ROOT / "test" / folder) for folder in ("security/acls", "project/releases")]
