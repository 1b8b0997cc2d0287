"""The steps of GitHub's workflows."""
from dohle import ROOT
from pinned import yaml
from small_release import REPOSITORY, VERSION

SITE, OWNER, NAME = REPOSITORY.rsplit("/", 2)
VARIABLES = {"GITHUB_SERVER_URL": SITE, "GITHUB_REPOSITORY": f"{OWNER}/{NAME}", "GITHUB_REF_NAME": f"v{VERSION}"}


def write_dev(folder, more=""):
    """Lets a step call ./dev in the folder. It appends `more` to the arguments."""
    (folder / "dev").write_text(f'#!/bin/sh\nexec {ROOT}/dev "$@" {more}\n')
    (folder / "dev").chmod(0o755)


def job(name, file="ci.yml"):
    return yaml.safe_load((ROOT / ".github/workflows" / file).read_text())["jobs"][name]


def expanded(steps):
    """With the steps of the repository's own actions in place of their uses."""
    for step in steps:
        if step.get("uses", "").startswith("./"):
            yield from expanded(yaml.safe_load((ROOT / step["uses"] / "action.yml").read_text())["runs"]["steps"])
        else:
            yield step


def script(job_name, step_name, file="ci.yml"):
    [found] = [step["run"] for step in job(job_name, file)["steps"] if step_name in (step.get("name"), step.get("id"))]
    return found
