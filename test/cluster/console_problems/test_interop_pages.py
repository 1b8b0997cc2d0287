"""The pages during an incident, in Chromium. Screenshots go to build/console."""
import pytest
from incident import incident

# isort: split
from fixture import browse, install


@pytest.mark.logs_errors("records-lost")
def test_the_pages_show_an_incident():
    try:
        install()
    except SystemExit as ended:
        assert ended.code == 77
        pytest.skip("Node.js or Chromium is missing")
    with incident() as cluster:
        browse("incident.js", controller=cluster[1].http)
