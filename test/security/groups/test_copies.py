"""A mirror or a restore does not put records where a group's DENY ACL would be ignored."""
import pytest
from dohle import check_dohle
from grouped import CLAIM, Grouped
from secured import ANY_ACL, values

ALLOW = 3


def copy_command(kind, source, archive):
    if kind == "restore":
        check_dohle("backup", "create", archive, "-b", source.bootstrap)
        return "restore", archive, "--yes"
    return "mirror", "run", "--from", source.bootstrap, "--once"


@pytest.mark.parametrize("kind", ["mirror", "restore"])
def test_the_destination_needs_the_setting(kind, tmp_path):
    with Grouped() as source, Grouped(settings={CLAIM: None, "allow.everyone.if.no.acl.found": "true"}) as target:
        command = *copy_command(kind, source.start_with_policy(), tmp_path / "archive"), "-b", target.start().bootstrap
        for selection in ("--topic", "t"), ():
            assert f"set {CLAIM}" in check_dohle(*command, *selection, status=1).stderr
        assert not target.partitions("t")
        assert ALLOW not in values(target.request("DescribeAcls", 3, ANY_ACL), "PermissionType")
        check_dohle(*command, "--skip", "acls", "--rename", "t=without-acls")
        assert target[1].stop() == 0
        target[1].settings |= {CLAIM: "groups", "allow.everyone.if.no.acl.found": None}
        target[1].start()
        check_dohle(*command, "--exclude-topic", "without-acls")
        target.settle()
        assert target.rights(groups=["staff", "guests"]) == {"read"}


@pytest.mark.parametrize("kind", ["mirror", "restore"])
def test_acls_that_matched_nobody_are_copied_without_it(kind, tmp_path):
    with Grouped(settings={CLAIM: None}) as source, Grouped(settings={CLAIM: None}) as target:
        check_dohle(*copy_command(kind, source.start_with_policy(), tmp_path / "archive"), "-b", target.start().bootstrap)
        target.settle()
        assert {"Group:guests", "Group:staff"} < set(values(target.request("DescribeAcls", 3, ANY_ACL), "Principal"))
