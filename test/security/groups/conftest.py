"""The cases use the cluster and the table of security/acls."""
import sys

from dohle import ROOT

sys.path.append(str(ROOT / "test/security/acls"))
