"""A pytest plugin that runs kazoo's tests in a tenant: the servers have an auth file, and all clients send a token and
use the tenant's root as their chroot."""

import os
import subprocess
import tempfile
import time

from kazoo.client import KazooClient
from kazoo.testing.common import ZookeeperCluster
from kazoo.testing.harness import KazooTestHarness

TENANT = "kazoo"
AUTH_FILE = """
[issuer.local]
keys = "local.pub"
tenant_claim = "/tenant"
scopes = ["znode:read", "znode:write", "cluster:admin"]
"""
# Port of the gRPC API, relative to that of the ZooKeeper API.
GRPC_PORT_OFFSET = 5000
# Exit code of `quorate tenant create` if the tenant exists.
EXISTS = 4
# Time limit for the creation of the tenant, in seconds.
TIME_LIMIT = 120


def pytest_configure(config):
    # The worker processes of pytest inherit the variables.
    if "KAZOO_TOKEN" not in os.environ:
        directory = tempfile.TemporaryDirectory()
        config.add_cleanup(directory.cleanup)
        create_tokens(directory.name)
    use_tenant()


def create_tokens(directory):
    """Creates an auth file, and tokens for an operator and for the clients."""

    def quorate(*arguments):
        command = [os.environ["QUORATE_BIN"], "token", *arguments]
        return subprocess.run(command, cwd=directory, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()

    quorate("keygen", "local")
    auth_file = os.path.join(directory, "auth.toml")
    with open(auth_file, "w", encoding="utf-8") as file:
        file.write(AUTH_FILE)
    mint = ["mint", "--key", "local.key", "--subject"]
    os.environ["KAZOO_OPERATOR_TOKEN"] = quorate(*mint, "operator", "--scope", "cluster:admin")
    os.environ["KAZOO_TOKEN"] = quorate(*mint, "kazoo", "--tenant", TENANT)
    # A setting of the servers, which kazoo starts.
    os.environ["QUORATE_AUTH"] = auth_file


def use_tenant():
    """Patches kazoo: clusters create the tenant when they start, and all clients use it."""
    start, servers, connect = ZookeeperCluster.start, KazooTestHarness.servers.fget, KazooClient.__init__

    def start_with_tenant(cluster):
        start(cluster)
        create_tenant(cluster[0].client_port + GRPC_PORT_OFFSET)

    def connect_with_token(client, *arguments, auth_data=None, **options):
        token = ("jwt", os.environ["KAZOO_TOKEN"])
        connect(client, *arguments, auth_data=[*(auth_data or []), token], **options)

    ZookeeperCluster.start = start_with_tenant
    KazooTestHarness.servers = property(lambda test: f"{servers(test)}/tenants/{TENANT}")
    KazooClient.__init__ = connect_with_token


def create_tenant(port):
    """Creates the tenant, as soon as the server accepts that."""
    command = [os.environ["QUORATE_BIN"], "--server", f"127.0.0.1:{port}", "tenant", "create", TENANT]
    environment = {**os.environ, "QUORATE_TOKEN": os.environ["KAZOO_OPERATOR_TOKEN"]}
    deadline = time.monotonic() + TIME_LIMIT
    while True:
        created = subprocess.run(command, env=environment, capture_output=True, text=True)
        if created.returncode in (0, EXISTS):
            return
        if time.monotonic() > deadline:
            raise RuntimeError(f"the tenant cannot be created: {created.stderr}")
        time.sleep(0.1)
