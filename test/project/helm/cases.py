"""The chart's tests. Each takes a Release in which nothing is installed yet."""
import base64
import contextlib
import http.client
import itertools
import json
import re
import shlex
import tempfile
from pathlib import Path

from pinned import yaml
from certificates import Authority
from control_plane import HOST, ZONE, eventually
from dohle import ROOT
from history import RELEASE, extract
from images import CURRENT, RELEASED
from release import NAME, Release
from s3_mock import BUCKET, KEY_ID, SECRET, S3Mock

CHART = ROOT / "packaging/helm/dohle"
PAGES = [ROOT / "docs/kubernetes.md", ROOT / "docs/repair/voter-volume.md"]
EARLIER_ID = "5L6g3nShT-eMCtK--X86sw"
ADMIN = ("-F", "/mnt/shared/config/admin.properties")
ASSIGNED_USER = 1000660000  # As OpenShift gives to a pod that names none.


def helm(release, values, *words, chart=CHART):
    return release.attempt("helm", *(words or ["template"]), NAME, chart, "-f", "-", data={"image": CURRENT, **values})


def render(release, values, *words, chart=CHART):
    done = helm(release, values, *words, chart=chart)
    assert done.returncode == 0, done.stderr
    return [manifest for manifest in yaml.safe_load_all(done.stdout) if manifest]


def install(release, values, **secrets):
    """Installs or upgrades. `--wait` would also wait for load balancers, which this cluster lacks."""
    for name, files in secrets.items():
        release.store_secret(name, files)
    done = helm(release, values, "upgrade", "--install")
    assert done.returncode == 0, done.stderr
    release.await_ready()


def commands(heading):
    """The lines of the code blocks in one section of the manual."""
    section = re.split(r"\n#+ ", "".join(page.read_text() for page in PAGES).split(f"# {heading}\n")[1])[0]
    return [line.strip() for block in re.findall(r"```\w+\n(.*?)\n *```", section, re.S) for line in block.splitlines()]


def follow(release, *lines, chart=CHART, image=CURRENT):
    """Runs commands of the manual, and returns their output."""
    script = re.sub(r"REGISTRY/dohle:\w+", image, "\n".join(lines)).replace("build/package/dohle-chart-*.tgz", str(chart))
    return release.run("sh", "-ec", script)


def released_chart(commit):
    folder = Path(tempfile.mkdtemp())
    extract(commit, folder, "packaging/helm")
    return folder / "packaging/helm/dohle"


def pod_of(workload):
    """The first pod that Kubernetes would create for a StatefulSet or Job."""
    spec = dict(workload["spec"]["template"]["spec"])
    claims = [claim["metadata"]["name"] for claim in workload["spec"].get("volumeClaimTemplates", [])]
    spec["volumes"] = spec["volumes"] + [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in claims]
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": workload["metadata"]["name"] + "-0"}, "spec": spec}


def tls_secret(release, authority=None):
    authority = authority or Authority(tempfile.mkdtemp())
    identity = authority.issue(f"/CN={NAME}", f"DNS:{NAME},DNS:*.{release.domain}")
    return {"tls.crt": identity.chain.read_text(), "tls.key": identity.key.read_text(), "ca.crt": authority.certificate.read_text()}


def rotation(release):
    """The Secret before a rotation of the CA, and after each of its steps."""
    first, last = (tls_secret(release, Authority(tempfile.mkdtemp(), name)) for name in ("/CN=old", "/CN=new"))
    both = {"ca.crt": first["ca.crt"] + last["ca.crt"]}
    return [first, first | both, last | both, last]


def test_install_and_lose_pods(release):
    package, *steps = commands("Install")
    folder = Path(tempfile.mkdtemp())
    follow(release, f"cd {ROOT}", f"{package.replace('./dev ', 'packaging/')} --out {folder}")  # ./dev needs the machine's /var/lib.
    assert follow(release, *steps, chart=folder / "dohle-chart-*.tgz").endswith("jackdaw\n")

    def may_evict():
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": release.broker(0).name}}
        return {201: True, 429: False}[release.cluster.request(f"{release.broker(0).path}/eviction?dryRun=All", eviction)[0]]

    with release.load():
        pod = release.broker(1)
        address = pod.get()["status"]["podIP"]
        assert pod.delete() == 0
        release.await_ready()
        assert pod.get()["status"]["podIP"] != address
        release.broker(0).crash()
        eventually("the disruption budget to allow an eviction", may_evict)
        with release.down(release.broker(2)):
            eventually("the disruption budget to refuse an eviction", lambda: not may_evict())
        release.await_ready()


def test_upgrade_from_the_last_release_and_scale(release):
    follow(release, *commands("Install")[1:], chart=released_chart(RELEASE), image=RELEASED)
    first, last = release.broker(0), release.broker(3)
    before = first.execute("dohle", "--version")
    grow, rebalance = commands("Scale up")
    *shrink, cancel, rebalance_again = commands("Scale down")
    with release.load():
        follow(release, *commands("Changing values"))
        assert f"commit {RELEASE}" in before and all(release.broker(number).execute("dohle", "--version") != before for number in range(3))
        containers = [release.broker(number).container()["containerID"] for number in range(3)]
        follow(release, grow, rebalance)
        assert list(last.data.glob("log/load-*"))
        follow(release, *shrink)
        assert not last.get()
        follow(release, grow, cancel, rebalance_again)
        assert list(last.data.glob("log/load-*"))
        assert [release.broker(number).container()["containerID"] for number in range(3)] == containers
    assert first.execute("dohle", "consume", "words") == "jackdaw\n"


def test_mistakes_are_rejected(release):
    for values, word in (({"image": ""}, "image"), ({"replica": 3}, "replica"), ({"controllers": {"replicas": 2}}, "controllers"),
                         ({"settings": {"node.id": 1}}, "node.id"), ({"scram": {"secretName": "users"}}, "tls.secretName"),
                         ({"external": {"hosts": ["a"]}}, "each broker"), ({"brokers": {"storage": "10"}}, "storage"),
                         ({"tier": {"url": "file:///tier"}}, "url"), ({"tier": {"secretName": "s3"}}, "tier.url"),
                         ({"settings": {"config.providers": "env"}, "tls": {"secretName": "tls"}}, "sets config.providers itself"),
                         ({"settings": {"authorizer.class.name": "a.B"}}, "super.users"), ({"brokers": {"resources": {"memory": "1Gi"}}}, "memory"),
                         ({"registry": {"enabled": True}, "settings": {"dohle.registry.listener": "0.0.0.0:1"}}, "sets dohle.registry.listener itself"),
                         ({"settings": {"default.replication.factor": 5}}, "above brokers.replicas"),
                         ({"settings": {"log.retention.bytes": 2**60}}, "quotes"), ({"controllers": {"combined": 5}}, "controllers.combined"),
                         ({"external": {"hosts": ["a"] * 3}}, "allowAnonymous"), ({"settings": {"super.users": "User:a"}}, "authorizer.class.name"),
                         ({"settings": {"allow.everyone.if.no.acl.found": False}}, "authorizer.class.name"),
                         ({"declare": {"file": "acls: [{principal: 'User:a', deny: all, topic: t}]"}}, "authorizer.class.name"),
                         ({"external": {"hosts": ["a"] * 3}, "tls": {"secretName": "tls"},
                           "settings": {"listener.name.external.ssl.client.auth": "none"}}, "allowAnonymous")):
        done = helm(release, values)
        assert done.returncode != 0 and word in done.stderr, (values, done.stderr)


def test_a_repeated_external_host_gets_a_warning(release):
    for hosts in (["a", "b", "a"], ["a", "b", "c"]):
        done = helm(release, {"external": {"hosts": hosts, "allowAnonymous": True}}, "install", "--dry-run=client")
        assert done.returncode == 0 and ("repeats a name" in done.stdout) == ("c" not in hosts), (hosts, done.stderr)


def test_api_server_accepts_the_manifests_at_the_restricted_level(release):
    everything = {"controllers": {"replicas": 3}, "brokers": {"replicas": 2, "resources": {"limits": {"memory": "1Gi"}}}, "storageClass": "fast",
                  "rackFromZone": True, "tls": {"secretName": "tls"}, "scram": {"secretName": "users"}, "registry": {"enabled": True},
                  "external": {"hosts": ["a.example", "b.example"], "annotations": {"a.example/b": "c"}},
                  "tier": {"url": "s3://bucket/prefix", "secretName": "s3"}, "serviceAccountName": "dohle", "nodeSelector": {"a": "b"},
                  "backup": {"claimName": "archive", "keySecretName": "key"}, "mirror": {"from": "prod:9092", "secretName": "prod", "staleSeconds": 300},
                  "tolerations": [{"key": "a", "operator": "Exists"}], "imagePullSecrets": [{"name": "registry"}]}
    def submit(manifest):
        return release.cluster.submit(manifest, release.namespace, "dryRun=All")

    release.cluster.create("ServiceAccount", "dohle", release.namespace)
    for values in ({}, {"brokers": {"replicas": 1}}, everything):
        manifests = render(release, values)
        for manifest in manifests + [pod_of(manifest) for manifest in manifests if manifest["kind"] in ("StatefulSet", "Job", "Deployment")]:
            status, text, warnings = submit(manifest)
            assert status == 201 and not warnings, (values, text, warnings)
    pod = pod_of(next(manifest for manifest in manifests if manifest["kind"] == "StatefulSet"))
    del pod["spec"]["securityContext"]
    status, text, _ = submit(pod)
    assert status == 403 and "PodSecurity" in text, text
    pod["spec"]["misspelt"] = True
    assert submit(pod)[0] == 400


def test_upgrades_that_would_harm_are_refused(old):
    def upgrade(release, values, refusal=None, chart=CHART):
        done = helm(release, values, "upgrade", "--install", "--no-hooks", chart=chart)
        assert done.returncode == 0 if refusal is None else done.returncode != 0 and refusal in done.stderr, (values, done.stderr)

    with old.down(), Release(old.cluster) as new:
        upgrade(old, {}, chart=released_chart("a424734e"))
        for partitions in (1, 2):
            upgrade(old, {"settings": {"num.partitions": partitions}})
            assert EARLIER_ID in str(old.stateful_sets())
        for values, refusal in (({"tls": {"secretName": "tls"}}, "stop all nodes"), ({"controllers": {"replicas": 3}}, "voters cannot change"),
                                ({"brokers": {"replicas": 2}}, "voters cannot change"), ({"clusterId": "A" * 22}, "clusterId cannot change"),
                                ({"brokers": {"storage": "20Gi"}}, "PersistentVolumeClaims"), ({"brokers": {"replicas": 5, "storage": "10240Mi"}}, None)):
            upgrade(old, values, refusal)

        upgrade(new, {"brokers": {"replicas": 1}})
        assert EARLIER_ID not in str(new.stateful_sets())
        upgrade(new, {}, "controllers.combined=1")
        grown = {"controllers": {"combined": 1}}
        upgrade(new, grown)
        for step, files in enumerate(rotation(new)):
            new.store_secret(f"tls{step}", files)
        new.run("kubectl", "delete", "statefulset", "--all")
        for step, refusal in ((0, None), (3, "Rotate the CA"), (2, "Rotate the CA"), (1, None), (3, "Rotate the CA"), (2, None), (3, None)):
            upgrade(new, grown | {"tls": {"secretName": f"tls{step}"}}, refusal)
        upgrade(new, grown, "stop all nodes")


def test_who_gets_in(first):
    # TLS, SCRAM, external.allowAnonymous: who gets in at the ports 9091 (nodes), 9092 and 9094. None: the values are refused.
    anybody, holders = {"plaintext"}, {"certificate"}
    table = {(False, False, None): None, (True, False, None): (holders, holders, holders),
             (False, False, False): None, (False, False, True): (anybody, anybody, anybody),
             (False, True, False): None, (False, True, True): None,
             (True, False, False): (holders, holders, holders), (True, False, True): (holders, holders, {"no certificate", "certificate"}),
             (True, True, False): (holders, {"password"}, {"password"}), (True, True, True): None}
    trust = ["ssl.ca.location=/etc/kafka/secrets/ca.crt"]
    login = [*trust, "security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512", "sasl.username=alice"]
    callers = {"plaintext": [], "no certificate": [*trust, "security.protocol=SSL"],
               "password": [*login, "sasl.password=secret"], "wrong password": [*login, "sasl.password=wrong"],
               **{name: [*trust, "security.protocol=SSL", f"ssl.certificate.location=/etc/kafka/secrets/{file}.crt", f"ssl.key.location=/etc/kafka/secrets/{file}.key"]
                  for name, file in (("certificate", "tls"), ("foreign certificate", "foreign"))}}
    for ((tls, scram, anonymous), expected), external in itertools.product(table.items(), (True, False)):
        with Release(first.cluster) as release:
            host = f"{NAME}-broker-0.{release.domain}"
            values = {"brokers": {"replicas": 1}, "tls": {"secretName": "tls" * tls}, "scram": {"secretName": "users" * scram},
                      "external": {"hosts": [host] * external, "allowAnonymous": anonymous}}
            expected = expected if external or tls or scram else (anybody, anybody)
            if expected is None:
                assert helm(release, values).returncode != 0, values
                continue
            own, *_, other = rotation(release)
            install(release, values, tls=own | {"foreign.crt": other["tls.crt"], "foreign.key": other["tls.key"]}, users={"alice": "secret"})
            admitted = dict(zip((9091, 9092, 9094), expected if external else (*expected[:2], set()), strict=True))
            attempts = [shlex.join(["dohle", "topic", "list", "-b", f"{host}:{port}", "--timeout", "60" if name in names else "3",
                                    *[f"--set={option}" for option in options]]) + f" > /dev/null && echo {port} {name} &"
                        for port, names in admitted.items() for name, options in callers.items()]
            found = release.client().execute("sh", "-c", "\n".join([*attempts, "wait"])).splitlines()
            assert set(found) == {f"{port} {name}" for port, names in admitted.items() for name in names}, (values, found)


def test_rendered_upgrade_from_the_first_chart(release):
    """With `helm template`, which cannot look up the cluster id, or refuse to turn TLS on."""
    release.apply(render(release, {}, chart=released_chart("a424734e")))
    release.await_ready()
    values = {"brokers": {"replicas": 4}}
    with release.load():
        release.apply(render(release, values))
        release.await_ready()
    assert all(EARLIER_ID in (release.broker(number).data / "log/meta.properties").read_text() for number in range(4))
    release.store_secret("tls", tls_secret(release))
    release.apply(render(release, values | {"tls": {"secretName": "tls"}}))
    release.broker(0).crash()  # It restarts with its old ConfigMap.


def test_tls_scram_and_another_ca(release):
    values, steps, pod = {"inSyncWaitSeconds": 30}, rotation(release), release.broker(0)
    install(release, values)
    with release.load("earlier"):
        release.store_secret("birds-tls", steps[0])
    records = sorted(pod.execute("dohle", "consume", "earlier").split())
    follow(release, *commands("Turn TLS on or off"))
    pod.execute("dohle", "cluster", "health", "--wait", "300")
    values |= {"tls": {"secretName": "birds-tls"}, "scram": {"secretName": "users"}, "settings": {"min.insync.replicas": 1}}
    with release.load(options=ADMIN):
        install(release, values, users={"alice": "secret"})
        for files in steps[1:]:
            before = pod.container()["containerID"]
            if files is steps[2]:  # The pods take a new certificate without an upgrade.
                release.store_secret("birds-tls", files)
                pod.await_log("(issuer CN=new")
                assert pod.container()["containerID"] == before
            install(release, values, **{"birds-tls": files})
            assert pod.container()["containerID"] != before
    assert "alice" in pod.execute("dohle", "user", "list") and sorted(pod.execute("dohle", "consume", "earlier").split()) == records
    assert "min.insync.replicas 1" in pod.execute("dohle", "explain", "partition", "earlier", "0")


def test_other_voters_are_refused_by_the_pods(release):
    """Where Helm cannot look at the release: new controllers form no cluster, and the first updated broker keeps its data."""
    release.apply(render(release, {}))
    release.await_ready()
    with release.load():
        release.apply(render(release, {"controllers": {"replicas": 1}}))
        release.broker(2).await_refusal("The voters cannot change")
        release.controller(0).await_log("broker 0 is not running, or has data")
        release.apply(render(release, {}))
        release.run("kubectl", "delete", "--ignore-not-found", f"statefulset/{NAME}-controller", f"pod/{release.broker(2).name}")
        release.await_ready()


def test_voter_volume_is_replaced_as_the_manual_says(release):
    steps, lost = commands("Replace a voter's volume"), release.broker(2)
    [format_volume] = (step.partition(" -- ")[2] for step in steps if " format " in step)
    install(release, {"tls": {"secretName": "tls"}, "rackFromZone": True}, tls=tls_secret(release))
    with release.load(options=ADMIN):
        with release.down(lost):
            lost.wipe()
        lost.await_refusal(f"`{format_volume}`")
        follow(release, *steps)
        release.await_ready()


def test_only_voter_waits_for_a_broker_that_is_down(release):
    install(release, {"brokers": {"replicas": 2}})
    voter = release.broker(0)
    with release.down(release.broker(1), voter):
        voter.wipe()
        voter.start()
        voter.await_log("broker 1 is not running, or has data")
        assert not list(voter.data.rglob("meta.properties"))


def test_values_reach_a_pod_with_an_assigned_user_id(release):
    rack = 'a\\b\\\\c "ü" #d\\'
    values = {"brokers": {"replicas": 1, "resources": {"limits": {"memory": "0.5Gi"}}},
              "settings": {"broker.rack": rack, "log.cleaner.min.cleanable.ratio": 0.25, "log.retention.ms": 2**63 - 1}}
    manifests = render(release, values, "template", "--api-versions", "security.openshift.io/v1")
    [context] = (item["spec"]["template"]["spec"]["securityContext"] for item in manifests if item["kind"] == "StatefulSet")
    assert not {"runAsUser", "fsGroup"} & set(context)
    context.update(runAsUser=ASSIGNED_USER, fsGroup=ASSIGNED_USER)
    release.apply(manifests)
    release.await_ready()
    pod = release.broker(0)
    assert json.loads(pod.execute("dohle", "cluster", "brokers", "--json"))["brokers"][0]["rack"] == rack
    settings = pod.execute("dohle", "config", "describe", "--broker", "0")
    for name, value in (("dohle.memory.max", 384 << 20), ("log.cleaner.min.cleanable.ratio", 0.25), ("log.retention.ms", 2**63 - 1)):
        assert re.search(rf"{name}\W+{value}\b", settings), (name, settings)
    manifests = render(release, {"external": {"hosts": ["a"] * 3, "allowAnonymous": True}})
    assert all(item["spec"]["publishNotReadyAddresses"] for item in manifests if item["kind"] == "Service")


def test_declared_resources(release):
    file = "users:\n  alice: {password-env: ALICE}\ntopics:\n  words: {partitions: 3, records: [{value: jackdaw}]}\n"
    for topic, text in (("words", file), ("added", file + "  added:\n")):
        install(release, {"declare": {"file": text, "secretName": "passwords"}}, passwords={"ALICE": "secret"})
        assert "3 replicas" in release.broker(0).execute("dohle", "topic", "describe", topic)
        assert release.broker(1).execute("dohle", "consume", "words").split() == ["jackdaw"]
    assert "alice" in release.broker(2).execute("dohle", "user", "list")


def test_one_node(release):
    install(release, {"brokers": {"replicas": 1}})
    release.broker(0).execute("dohle", "topic", "create", "t")


def ask_registry(pod, method, path, body=None, tls=None, login=None):
    """The status and the body. The status is None if the connection fails."""
    address = pod.get()["status"]["podIP"]
    [port] = (port["containerPort"] for port in pod.get()["spec"]["containers"][0]["ports"] if port["name"] == "registry")
    link = http.client.HTTPSConnection(address, port, timeout=90, context=tls) if tls else http.client.HTTPConnection(address, port, timeout=90)
    headers = {"Host": f"{NAME}:8081", "Content-Type": "application/json"}
    if login:
        headers["Authorization"] = f"Basic {base64.b64encode(login.encode()).decode()}"
    with contextlib.closing(link), contextlib.suppress(OSError, http.client.HTTPException):
        link.request(method, path, body and json.dumps(body), headers)
        response = link.getresponse()
        return response.status, json.load(response)
    return None, None


def test_registry_on_every_broker(release):
    for absent in ({}, {"registry": None}):  # `--reuse-values` from an earlier chart has no such key.
        assert "8081" not in json.dumps(render(release, absent))
    values = {"registry": {"enabled": True}, "controllers": {"replicas": 1}, "brokers": {"replicas": 2}}
    [service] = (item for item in render(release, values) if (item["kind"], item["metadata"]["name"]) == ("Service", NAME))
    assert {"name": "tcp-registry", "port": 8081} in service["spec"]["ports"]
    install(release, values)
    assert ask_registry(release.broker(0), "POST", "/subjects/a/versions", {"schema": '"int"'})[0] == 200
    assert ask_registry(release.broker(1), "GET", "/subjects") == (200, ["a"])
    assert "dohle.registry" not in release.controller(0).log()
    release.restart()
    assert ask_registry(release.broker(0), "GET", "/subjects") == (200, ["a"])


def test_registry_admits_the_clients_of_port_9092(first):
    """Also where the external listener admits anybody."""
    for more, admitted in (({"external": {"hosts": ["a.example"], "allowAnonymous": True}}, {"certificate"}),
                           ({"scram": {"secretName": "users"}}, {"password"})):
        values = {"registry": {"enabled": True}, "brokers": {"replicas": 1}, "tls": {"secretName": "tls"}, **more}
        with Release(first.cluster) as release:
            authority = Authority(tempfile.mkdtemp())
            install(release, values, tls=tls_secret(release, authority), users={"alice": "secret"})
            trusting, holding = authority.context(), authority.context(authority.issue("/CN=client"))
            trusting.check_hostname = holding.check_hostname = False
            callers = {"plaintext": {}, "no certificate": {"tls": trusting}, "certificate": {"tls": holding},
                       "password": {"tls": trusting, "login": "alice:secret"}, "wrong password": {"tls": trusting, "login": "alice:wrong"}}
            assert {name for name, how in callers.items() if ask_registry(release.broker(0), "GET", "/subjects", **how)[0] == 200} == admitted, values


def test_rolling_update_and_wiped_volumes(release):
    install(release, {"rackFromZone": True})
    assert {broker["rack"] for broker in json.loads(release.broker(0).execute("dohle", "cluster", "brokers", "--json"))["brokers"]} == {ZONE}
    with release.load():
        release.restart()
    lost = release.broker(1), release.broker(2)
    with release.down(*lost):
        for pod in lost:
            pod.wipe()
    for pod in lost:
        pod.await_refusal("not forming a new cluster")


def test_tiered_storage(release):
    settings = {"remote.log.manager.task.interval.ms": 500, "log.retention.check.interval.ms": 500, "log.initial.task.delay.ms": 0}
    with S3Mock(host=HOST) as s3:
        values = {"controllers": {"replicas": 1}, "brokers": {"replicas": 2}, "settings": settings,
                  "tier": {"url": f"s3://{BUCKET}/k", "endpoint": s3.url, "secretName": "s3"}}
        install(release, values, s3={"AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET})
        pod = release.broker(0)
        pod.execute("dohle", "topic", "create", "t", "-p", "1", "--config", "remote.storage.enable=true", "--config", "local.retention.ms=1")
        pod.execute("sh", "-c", "echo old | dohle produce t")
        first_segments = [release.broker(number).data / f"log/t-0/{0:020}.log" for number in range(2)]
        assert all(path.parent.exists() for path in first_segments)
        eventually("both local copies to expire", lambda: not any(path.exists() for path in first_segments))
        assert pod.execute("dohle", "consume", "t") == "old\n"
        assert any(key.startswith("k/t-") for key in s3.objects), list(s3.objects)


def test_dedicated_controllers_with_tls_and_scram(release):
    values = {"controllers": {"replicas": 3}, "brokers": {"replicas": 2}, "tls": {"secretName": "tls"}, "scram": {"secretName": "users"},
              "external": {"hosts": ["a.example", "b.example"]}}
    assert "ServiceMonitor" in [item["kind"] for item in render(release, values | {"serviceMonitor": {"enabled": True}})]
    install(release, values, tls=tls_secret(release), users={"alice": "secret"})
    client, wiped = release.client(), release.controller(2)
    login = ["dohle", "topic", "list", "-b", f"{NAME}:9092", "-X", "security.protocol=SASL_SSL", "-X",
             "ssl.ca.location=/etc/kafka/secrets/ca.crt", "-X", "sasl.mechanism=SCRAM-SHA-512", "-X", "sasl.username=alice", "-X"]
    client.execute("dohle", "cluster", "health", "--wait", "60", *ADMIN)
    client.execute(*login, "sasl.password=secret")
    client.execute("sh", "-c", '! "$@"', "sh", *login, "sasl.password=wrong")
    with release.down(wiped):
        wiped.wipe()
    wiped.await_refusal("is already running")
