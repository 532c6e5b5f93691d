"""The manifest for Kubernetes on real processes. Each pod gets a network namespace, and this file plays the kubelet,
the DNS and the StatefulSet. All names, settings, ports and probes come from the manifest."""

import http.client
import itertools
import json
import re
import shutil
import ssl

import pytest

from harness import PROJECT_ROOT, documents, stays_true, wait_until

yaml = pytest.importorskip("yaml", reason="python3-yaml is missing. Install it with: scripts/setup.sh")

OBJECTS = {(each["kind"], each["metadata"]["name"]): each
           for each in yaml.safe_load_all((PROJECT_ROOT / "packaging/kubernetes/kvserver.yaml").read_text())}
[(NAME, SET)] = [(name, each["spec"]) for (kind, name), each in OBJECTS.items() if kind == "StatefulSet"]
POD = SET["template"]["spec"]
[CONTAINER] = POD["containers"]
HEADLESS = OBJECTS["Service", SET["serviceName"]]["spec"]
PORTS = {port["name"]: port["containerPort"] for port in CONTAINER["ports"]}


class Pod:
    def __init__(self, world, ordinal):
        self.world, self.name, self.address = world, f"{NAME}-{ordinal}", None
        self.volumes = {claim["metadata"]["name"]: world.shell.cwd / f"{claim['metadata']['name']}-{self.name}"
                        for claim in SET["volumeClaimTemplates"]}
        self.volumes |= {volume["name"]: world.shell.cwd / volume["secret"]["secretName"] for volume in POD["volumes"]}

    def environment(self):
        """The folders of the test stand for the mount points."""
        variables = {}
        for source in CONTAINER["envFrom"]:
            variables |= self.world.config_maps[source["configMapRef"]["name"]]
        for each in CONTAINER["env"]:
            value = each.get("value") or {"metadata.name": self.name}[each["valueFrom"]["fieldRef"]["fieldPath"]]
            variables[each["name"]] = re.sub(r"\$\((\w+)\)", lambda match: variables[match[1]], value)
        for mount in CONTAINER["volumeMounts"]:
            folder = self.volumes[mount["name"]]
            folder.mkdir(exist_ok=True)
            variables = {name: re.sub(f"^{mount['mountPath']}(?=/|$)", str(folder), value)
                         for name, value in variables.items()}
        assert all(value.startswith(str(self.world.shell.cwd)) for value in variables.values() if value[0] == "/")
        return variables

    def create(self):
        """Starts the pod with a new IP address."""
        number, run = next(self.world.numbers), self.world.sandbox.run
        self.network = self.world.shell.start("unshare", "--net", "sh", "-c", "echo made; exec cat")
        self.network.wait_printed("made")
        self.inside = ("nsenter", f"--net=/proc/{self.network.pid}/ns/net")
        self.address = f"10.88.0.{number}"
        run("ip", "link", "add", f"pod{number}", "up", "master", "pods", "type", "veth", "peer", "name", "eth0",
            "netns", str(self.network.pid))
        run(*self.inside, "sh", "-ec", f"ip address add {self.address}/24 dev eth0; ip link set eth0 up")
        run(*self.inside, "ip", "link", "set", "lo", "up")
        self.process = self.world.shell.start(*self.inside, "kvserver", env=self.environment())

    def delete(self):
        self.process.terminate()
        assert self.process.wait(POD["terminationGracePeriodSeconds"]) == 0
        self.network.crash()
        self.address = None

    def execute(self, *command):
        done = self.world.shell.attempt(*self.inside, *command, env=self.environment())
        assert done.returncode == 0, done
        return done.stdout

    def get(self, path, request, timeout_s=10):
        """Asks as a kubelet does: by IP address, without a certificate, and without checking that of the pod."""
        assert request["scheme"] == "HTTPS"
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        port = PORTS[request["port"]]
        connection = http.client.HTTPSConnection(self.address, port, timeout=timeout_s, context=context)
        try:
            connection.request("GET", path, headers={"User-Agent": "kube-probe/1.33", "Connection": "close"})
            return connection.getresponse().status
        except (OSError, http.client.HTTPException):
            return 0
        finally:
            connection.close()

    def passes(self, probe):
        assert self.process.poll() is None, self.process.output()
        request = CONTAINER[probe + "Probe"]["httpGet"]
        return 200 <= self.get(request["path"], request, CONTAINER[probe + "Probe"]["timeoutSeconds"]) < 400


class World:
    def __init__(self, sandbox, shell):
        self.sandbox, self.shell, self.numbers = sandbox, shell, itertools.count(2)
        self.config_maps = {name: dict(each["data"]) for (kind, name), each in OBJECTS.items() if kind == "ConfigMap"}
        sandbox.run("sh", "-ec", "ip link add pods up type bridge; ip address add 10.88.0.1/24 dev pods")
        for name, text in (("hosts", ""), ("nsswitch.conf", "hosts: files\n")):
            (shell.cwd / name).write_text(text)
            sandbox.run("mount", "--bind", str(shell.cwd / name), f"/etc/{name}")

        shell.bash(documents.steps(documents.read("operating/kubernetes.md"))[0].commands)
        # The kubelet shows the keys of a Secret as links into a folder that it can swap.
        [volume] = [shell.cwd / each["secret"]["secretName"] for each in POD["volumes"]]
        volume.mkdir()
        (volume / "..data").symlink_to(shell.cwd / "secret")
        for file in (shell.cwd / "secret").iterdir():
            (volume / file.name).symlink_to(f"..data/{file.name}")
        self.pods = [Pod(self, ordinal) for ordinal in range(SET["replicas"])]

    def publish(self, also_unready=HEADLESS.get("publishNotReadyAddresses", False)):
        """Writes the names of the headless Service."""
        listed = [pod for pod in self.pods if pod.address and (also_unready or pod.passes("readiness"))]
        (self.shell.cwd / "hosts").write_text("".join(
            f"{pod.address} {pod.name}.{SET['serviceName']}\n" for pod in listed))

    def wait_passing(self, probe, pods):
        for pod in pods:
            wait_until(lambda: pod.passes(probe), f"{pod.name} passes its {probe} probe", interval_s=0.1)

    def ask(self, pod, path, *options):
        """Asks as a client does, when the Service has chosen this pod."""
        [port] = [each["port"] for each in OBJECTS["Service", NAME]["spec"]["ports"]]
        done = self.shell.attempt("curl", "--silent", "--noproxy", "*", "--max-time", "20", "--cacert",
                                  "certificates/ca.pem", "--cert", "clients/app.pem", "--key", "clients/app.key",
                                  "--resolve", f"{NAME}:{port}:{pod.address}", *options, f"https://{NAME}:{port}{path}")
        return json.loads(done.stdout or "{}")

    def write(self, pod, key):
        body = json.dumps({"key": key, "value": "kept"})
        wait_until(lambda: self.ask(pod, "/set", "-X", "PUT", "-d", body).get("ok"), f"{pod.name} takes a write")


@pytest.mark.label("unit")
def test_the_objects_of_the_manifest_fit_together():
    labels = SET["template"]["metadata"]["labels"]
    budget = OBJECTS["PodDisruptionBudget", NAME]["spec"]
    assert SET["selector"]["matchLabels"] == budget["selector"]["matchLabels"] == labels
    assert 0 < budget["maxUnavailable"] <= (SET["replicas"] - 1) // 2
    assert SET["podManagementPolicy"] == "Parallel" and HEADLESS["clusterIP"] == "None"
    for service in (each["spec"] for (kind, _), each in OBJECTS.items() if kind == "Service"):
        assert service["selector"] == labels
        assert all(PORTS[port["name"]] == port["port"] for port in service["ports"])
    assert "publishNotReadyAddresses" not in OBJECTS["Service", NAME]["spec"]
    assert SET["updateStrategy"] == {"type": "OnDelete", "rollingUpdate": None}, "a rollout must delete no pod"


@pytest.mark.label("docs")
@pytest.mark.parametrize("down, broken, deleted", [("", "", "210"), ("0", "", ""), ("", "2", "2"), ("", "1", "21"),
                                                   ("", "0", "210")])
def test_the_upgrade_of_the_guide_deletes_no_pod_while_another_is_down(shell, down, broken, deleted):
    """The pod `broken` does not come back. Only raftctl notices, because the readiness of a pod lags."""
    kubectl = """kubectl() {
        case "$*" in
          "delete pod "*) printf %s "${3##*-}"; [ "${3##*-}" != "$broken" ] || down=$broken ;;
          "exec "*" -- raftctl wait "*) [ -z "$down" ] ;;
          *) [ "$1" = wait ] ;;
        esac
    }"""
    [step] = [each for each in documents.steps(documents.read("operating/kubernetes.md")) if "delete" in each.commands]
    done = shell.attempt("sh", "-c", f"{kubectl}\n{step.commands}", env={"down": down, "broken": broken})
    assert (done.stdout, done.returncode) == (deleted, 1 if down or broken else 0)


def test_the_pods_elect_a_leader_and_survive_updates_a_lost_volume_and_a_lost_quorum(sandbox, shell):
    shell.need("raftctl")
    world = World(sandbox, shell)
    first, second, third = pods = world.pods
    assert "warning" not in shell.attempt("kvserver", "--check-config", env=first.environment()).stdout
    for pod in pods:
        pod.create()
    world.wait_passing("startup", pods)
    world.publish(also_unready=False)
    stays_true(lambda: not any(pod.passes("readiness") for pod in pods), "pods without names are not ready", 1)
    world.publish()
    world.wait_passing("readiness", pods)
    for pod in pods:
        world.write(pod, pod.name)
    for path in ("/metrics", "/raft/members"):
        assert first.get(path, CONTAINER["livenessProbe"]["httpGet"]) != 200, "only the probes need no certificate"

    # A drain of the machines waits for nothing but the readiness probe. The last pod also loses its volume.
    world.config_maps[NAME]["KV_CLUSTER_STATE"] = "existing"
    for pod in reversed(pods):
        pod.delete()
        world.publish()
        world.write(second if pod is first else first, f"without-{pod.name}")
        if pod is first:
            shutil.rmtree(pod.volumes["data"])
        pod.create()
        world.publish()
        world.wait_passing("readiness", [pod])
    for key in (prefix + pod.name for pod in pods for prefix in ("", "without-")):
        assert world.ask(first, f"/get?key={key}").get("value") == "kept"
    first.execute("raftctl", "wait", "--timeout", "60")
    first.execute("bash", "-c", "set -o pipefail; raftctl backup - | raftctl verify-backup -")

    second.delete()
    third.delete()
    wait_until(lambda: not first.passes("readiness"), "a pod without a quorum is not ready")
    world.wait_passing("liveness", [first])
