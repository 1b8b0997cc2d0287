from dohle import SEED
from sequences import run_sequences


def test_clients_see_what_the_files_say():
    counts = run_sequences("dohle", 6, SEED)
    print(dict(counts))
    assert counts["applies"] > counts["sequences"]
