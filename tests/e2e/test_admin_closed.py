"""The admin interface of a closed cluster, from another machine: nodetool, Prometheus and a browser
log in as roles, under TLS. On the node's own machine nothing changes."""

import base64
import json
import os
import shutil
import socket
import ssl
import subprocess
import urllib.error
import urllib.request

import pytest

import clusters
import helenus
from pages import MANUAL, block

pytestmark = pytest.mark.timeout(120)
ROLES = (
    "CREATE ROLE prometheus WITH PASSWORD = 'p' AND LOGIN = true",
    "GRANT SELECT ON ALL MBEANS TO prometheus",
    "CREATE ROLE operator WITH PASSWORD = 'o:o' AND LOGIN = true",
    "GRANT ALL ON ALL MBEANS TO operator",
    "CREATE ROLE java WITH PASSWORD = 'j' AND LOGIN = true",
    "GRANT SELECT ON MBEANS 'org.apache.cassandra.*:*' TO java",
    "CREATE ROLE nobody WITH PASSWORD = 'n' AND LOGIN = true",
)


class Node:
    def __init__(self, machines, directory, certificate):
        self.machines, self.directory = machines, directory
        self.address, self.certificate = machines.addresses[0], certificate
        self.tls = ssl.create_default_context(cafile=certificate)

    def ask(self, path, login=None, scheme="https", method="GET", **headers):
        """The status and the text; login: "name:password"."""
        if login:
            headers["Authorization"] = (
                "Basic " + base64.b64encode(login.encode()).decode()
            )
        request = urllib.request.Request(
            f"{scheme}://{self.address}:7199{path}",
            b"{}" if method == "POST" else None,
            {k.replace("_", "-"): v for k, v in headers.items()},
            method=method,
        )
        try:
            with urllib.request.urlopen(
                request, timeout=30, context=self.tls
            ) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as e:
            self.challenge = e.headers.get("WWW-Authenticate")
            return e.code, e.read().decode()

    def nodetool(self, *arguments, home="/nowhere"):
        done = subprocess.run(
            [helenus.binary().with_name("nodetool"), "-h", self.address, *arguments],
            env={
                **os.environ,
                "SSL_CERTFILE": str(self.certificate),
                "HOME": str(home),
            },
            capture_output=True,
            text=True,
            timeout=60,
            start_new_session=True,
        )
        return done.returncode, done.stdout + done.stderr


@pytest.fixture
def node(make_machines, tmp_path):
    key, certificate = tmp_path / "server.pem", tmp_path / "ca.pem"
    m = make_machines(
        {"dc1": 1},
        "--allow-open-access",
        "false",
        "--authenticator",
        "PasswordAuthenticator",
        "--client-encryption-options.enabled=true",
        f"--client-encryption-options.keystore={key}",
        start=False,
    )
    address = m.addresses[0]
    m.options = (*m.options, "--admin-address", address)
    subprocess.run(
        [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-nodes",
            "-subj",
            "/CN=db1",
            "-days",
            "3650",
            "-addext",
            f"subjectAltName=IP:{address}",
            "-keyout",
            key,
            "-out",
            certificate,
        ],
        check=True,
        capture_output=True,
    )
    key.write_text(key.read_text() + certificate.read_text())
    m.peers = lambda _: 0  # asked without TLS or a login
    m.start()
    n = Node(m, m.directory / "data0", certificate)
    clusters.eventually(
        lambda: socket.create_connection((address, 9042), 1).close() is None,
        30,
        "clients being let in",
    )
    done = subprocess.run(
        [
            helenus.binary().with_name("cqlsh"),
            n.directory / "cql.sock",
            "-e",
            "; ".join(ROLES),
        ],
        capture_output=True,
        text=True,
        timeout=60,
    )
    assert done.returncode == 0, done.stderr
    return n


@pytest.mark.slow
def test_from_another_machine(node):
    # Monitoring.
    assert node.ask("/metrics")[0] == 401 and node.challenge.startswith("Basic realm=")
    status, text = node.ask("/metrics", "prometheus:p")
    assert status == 200 and "helenus_" in text
    assert node.ask("/", "prometheus:p")[0] == 200
    assert node.ask("/metrics", "java:j")[0] == 200
    for method in "GET", "POST":
        for login, expected in (None, 401), ("nobody:n", 403), ("prometheus:p", 200):
            assert node.ask("/jolokia/", login, method=method)[0] == expected
    assert node.ask("/metrics", "prometheus:wrong")[0] == 401
    assert node.ask("/metrics", "nobody:n") == (
        403,
        json.dumps(
            {
                "error": "User nobody has no SELECT permission on <all mbeans> or any of its parents"
            },
            separators=(",", ":"),
        )
        + "\n",
    )
    # A password does not travel in clear, nor does anything else.
    assert node.ask("/metrics", "prometheus:p", "http")[0] == 403
    assert node.ask("/metrics", scheme="http")[0] == 401
    # Changes, which no page elsewhere can have a browser make.
    change, json_body = (
        "/api/v1/flush",
        {"method": "POST", "Content_Type": "application/json"},
    )
    assert node.ask(change, "prometheus:p", **json_body)[0] == 403
    assert (
        node.ask(change, "operator:o:o", method="POST", Content_Type="text/plain")[0]
        == 403
    )
    assert (
        node.ask(change, "operator:o:o", **json_body, Origin="https://elsewhere")[0]
        == 403
    )
    assert node.ask(change, "operator:o:o", **json_body)[0] == 200


def test_nodetool(node, tmp_path):
    login = ("-u", "operator", "-pw", "o:o")
    status, text = node.nodetool(*login, "--ssl", "status")
    assert status == 0 and "UN" in text, text
    assert node.nodetool(*login, "--ssl", "flush") == (0, "")
    passwords = tmp_path / "passwords"
    passwords.write_text("prometheus p\noperator o:o\n")
    assert node.nodetool(
        "-u", "operator", "-pwf", str(passwords), "--ssl", "flush"
    ) == (0, "")
    (tmp_path / ".cassandra").mkdir()
    for arguments, wanted in (
        ((*login, "status"), "a password is sent to it only with --ssl"),
        (("--ssl", "status"), "must log in"),
        (("-u", "operator", "--ssl", "status"), "needs a password"),
        (("-u", "operator", "-pw", "x", "--ssl", "status"), "are incorrect"),
        (("-u", "nobody", "-pwf", str(passwords), "--ssl", "status"), "has no line"),
    ):
        status, text = node.nodetool(*arguments, home=tmp_path)
        assert status == 1 and wanted in text, (arguments, text)
    # The token does as well, as before.
    token = (node.directory / "admin.token").read_text().strip()
    assert node.nodetool("-pw", token, "--ssl", "flush") == (0, "")
    # Who is on the machine itself needs nothing, and is never locked out.
    with node.machines.inside(0):
        assert node.nodetool("status")[0] == 0
        assert node.nodetool("flush") == (0, "")


@pytest.mark.skipif(not shutil.which("prometheus"), reason="there is no prometheus")
@pytest.mark.slow
def test_prometheus(node, tmp_path):
    """It scrapes with the lines of the manual."""
    config = block((MANUAL / "authentication.md").read_text(), "scrape_configs:")
    password, file = tmp_path / "password", tmp_path / "prometheus.yml"
    password.write_text("p")
    for example, own in (
        ("db1.example.com", node.address),
        ("/etc/prometheus/helenus", str(password)),
        ("/etc/prometheus/ca.pem", str(node.certificate)),
    ):
        assert example in config
        config = config.replace(example, own)
    file.write_text("global: {scrape_interval: 1s}\n" + config)
    port = helenus.free_port()
    process = subprocess.Popen(
        [
            "prometheus",
            f"--config.file={file}",
            f"--storage.tsdb.path={tmp_path / 'scraped'}",
            f"--web.listen-address=127.0.0.1:{port}",
        ],
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )

    def scraped():
        url = f"http://127.0.0.1:{port}/api/v1/query?query=helenus_health"
        with urllib.request.urlopen(url, timeout=10) as answer:
            return json.load(answer)["data"]["result"]

    try:
        found = clusters.eventually(scraped, 60, "what Prometheus has read")
        assert {x["metric"]["instance"] for x in found} == {f"{node.address}:7199"}
    finally:
        clusters.terminate(process)


def test_who_founds_after_asking_other_seeds_makes_the_superuser(make_machines):
    m = make_machines({"dc1": 2}, start=False)
    m.options = ("--authenticator", "PasswordAuthenticator", "--seeds", ",".join(m.addresses))
    m.launch(0)
    data = m.directory / "data0"

    def roles():
        return subprocess.run(
            [helenus.binary().with_name("cqlsh"), data / "cql.sock", "-e", "LIST ROLES"],
            capture_output=True,
            text=True,
            env={"HOME": str(m.directory)},
        ).stdout

    clusters.eventually(lambda: "cassandra" in roles(), 60, "the first superuser")
    assert (data / "superuser.password").read_text().strip()
