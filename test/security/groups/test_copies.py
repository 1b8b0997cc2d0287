"""A mirror or a restore does not put records where a group's DENY ACL would be ignored."""
import pytest
from dohle import check_dohle
from grouped import CLAIM, Grouped, group_acl
from secured import ANY_ACL, Secured, values

ALLOW = 3


def copy_command(kind, source, archive):
    if kind == "restore":
        check_dohle("backup", "create", archive, "-b", source.bootstrap)
        return "restore", archive, "--yes", "--topic-config", "retention.ms=-1"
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
        copied = check_dohle(*copy_command(kind, source.start_with_policy(), tmp_path / "archive"), "-b", target.start().bootstrap)
        assert f"3 of the copied ACLs name a group, and need {CLAIM}" in copied.stderr
        target.settle()
        assert {"Group:guests", "Group:staff"} < set(values(target.request("DescribeAcls", 3, ANY_ACL), "Principal"))


@pytest.mark.parametrize("kind", ["mirror", "restore"])
def test_the_remedy_works_without_a_listener_for_tokens(kind, tmp_path):
    with Grouped() as source, Secured() as target:
        command = *copy_command(kind, source.start_with_policy(), tmp_path / "archive"), "-b", target.start().bootstrap
        assert f"set {CLAIM}" in check_dohle(*command, status=1).stderr
        assert target[1].stop() == 0
        target[1].settings[CLAIM] = "groups"
        target[1].start()
        check_dohle(*command)
        target.settle()
        assert {"Group:guests", "Group:staff"} < set(values(target.request("DescribeAcls", 3, ANY_ACL), "Principal"))


def test_a_standby_keeps_the_acls_of_an_excluded_group():
    with Grouped() as source, Grouped() as target:
        command = *copy_command("mirror", source.start_with_policy(), None), "-b", target.start().bootstrap
        target.grant(group_acl("operators", "Describe Cluster"), group_acl("former", "Read Topic t"))
        assert "--exclude-user" in check_dohle(*command).stderr
        check_dohle(*command, "--delete-extra", "acls", "--exclude-user", "Group:operators", "--exclude-user", "former")
        target.settle()
        principals = values(target.request("DescribeAcls", 3, ANY_ACL), "Principal")
        assert {name for name in principals if name.startswith("Group:")} == {"Group:guests", "Group:staff", "Group:operators"}
