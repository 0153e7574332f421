"""A real Kubernetes cluster: etcd, the control plane, CoreDNS and kube-proxy on one machine, and a
kubelet with containerd on each of the others. A machine is a set of namespaces. Their network has
no link to the host's, and all their processes end with them. It needs root, and the programs that
`tools/setup --tier long` installs."""

import contextlib
import hashlib
import io
import json
import os
import pathlib
import subprocess
import tarfile

import clusters
import helenus
import machines

HOME, RUNTIME = helenus.ROOT / 'build/kubernetes', helenus.ROOT / 'build/containerd/usr'
PATH = f'{HOME}/bin:{RUNTIME}/bin:{RUNTIME}/sbin:/usr/sbin:/usr/bin:/sbin:/bin'
# Of the range that RFC 2544 reserves for tests. Machine n is 198.18.0.n, and has the pods in
# 198.18.n.0/24. The control plane is machine 1.
CONTROL, API = '198.18.0.1', '198.19.0.1'
TOKEN = 'admin-token'

# The first process of a machine. A kubelet would change settings of the whole kernel, so those are
# made read-only, and it gets plain files for the three that it insists on.
BOOT = r'''
set -e
hostname "$1"
for place in /run /var/lib /var/log; do mount -t tmpfs none $place; done
for place in /proc/sys/vm /proc/sys/kernel /proc/sys/fs; do mount -o bind,ro $place $place; done
for setting in vm/overcommit_memory kernel/panic kernel/panic_on_oops; do
    cat /proc/sys/$setting > /run/${setting#*/}
    mount --bind /run/${setting#*/} /proc/sys/$setting
done
mount -t sysfs none /sys
if [ -z "$2" ]; then
    mount -t cgroup2 none /sys/fs/cgroup
    mkdir /sys/fs/cgroup/init
    for pid in $(cat /sys/fs/cgroup/cgroup.procs); do
        echo $pid > /sys/fs/cgroup/init/cgroup.procs || true
    done
else
    mount -t tmpfs none /sys/fs/cgroup
    for name in $2; do
        mkdir /sys/fs/cgroup/${name#name=}
        mount -t cgroup -o "$name" none /sys/fs/cgroup/${name#name=}
    done
fi
echo "nameserver $3" > /run/resolv.conf
mount --bind /run/resolv.conf /etc/resolv.conf
mount --make-rshared /
ip link set lo up
echo up
while read -r line; do
    sh -c "$line" &
done
'''


def why_not():
    if not (HOME / 'bin/kubelet').exists() or not (RUNTIME / 'bin/containerd').exists():
        return 'Kubernetes is not installed: run tools/setup --tier long'
    return machines.why_not()


def own_cgroups():
    """The directory of this process in each hierarchy of version 1; or, under the name '', the root
    of version 2, where only the root may have both processes and children with controllers."""
    root = pathlib.Path('/sys/fs/cgroup')
    rows = [line.split(':', 2) for line in pathlib.Path('/proc/self/cgroup').read_text().split()]
    return {name: root / name.removeprefix('name=') / path.lstrip('/')
            for _, name, path in rows if name} or {'': root}


class Machine:
    def __init__(self, name, directory):
        self.name, self.directory = name, directory / name
        self.directory.mkdir()
        self.cgroups = {kind: path / f'helenus-{os.getpid()}-{name}'
                        for kind, path in own_cgroups().items()}
        for kind, group in self.cgroups.items():
            group.mkdir()
            for file in ('cpuset.cpus', 'cpuset.mems') if 'cpuset' in kind else ():
                (group / file).write_text((group.parent / file).read_text())
        self.environment = {'PATH': PATH, 'HOME': str(directory),
                            'KUBECONFIG': str(directory / 'kubeconfig')}
        enter = ''.join(f'echo $$ > {group}/cgroup.procs; ' for group in self.cgroups.values())
        self.process = subprocess.Popen(
            ['sh', '-ec', enter + 'exec "$@"', 'sh', 'unshare', '--net', '--mount', '--uts',
             '--ipc', '--cgroup', '--pid', '--kill-child', '--mount-proc', 'bash', '-c', BOOT,
             'boot', name, ' '.join(self.cgroups), CONTROL],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=self.environment)
        assert self.process.stdout.readline() == 'up\n'
        pid = self.process.pid
        self.pid = pathlib.Path(f'/proc/{pid}/task/{pid}/children').read_text().strip()

    def enter(self, *command):
        return ['nsenter', '-t', self.pid, '--net', '--mount', '--uts', '--pid', *map(str, command)]

    def run(self, *command, stdin='', check=True):
        done = subprocess.run(self.enter(*command), input=stdin, capture_output=True, text=True,
                              env=self.environment, timeout=600)
        if check and done.returncode:
            raise RuntimeError(f'{" ".join(map(str, command))}: {done.stdout}{done.stderr}')
        return done.stdout if check else done.stdout + done.stderr

    def start(self, command):
        print(f'exec {command} > {self.directory}/{command.split()[0]}.log 2>&1 < /dev/null',
              file=self.process.stdin, flush=True)

    def write(self, name, content):
        path = self.directory / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(content if isinstance(content, str) else json.dumps(content))
        return path

    def close(self):
        self.process.stdin.close()
        self.process.wait()

        def remove():
            for group in self.cgroups.values():
                for path, _, _ in os.walk(group, topdown=False):
                    os.rmdir(path)
            return True
        clusters.eventually(remove)


def write_pause_image(image, target):
    """The container that holds a pod's namespaces: the files of our image, and a `sleep`."""
    with tarfile.open(image) as source, tarfile.open(target, 'w') as out:
        manifest = json.load(source.extractfile('manifest.json'))[0]
        config = json.load(source.extractfile(manifest['Config']))
        config['config'] = {'Entrypoint': ['/bin/sleep', '1000000']}
        text = json.dumps(config).encode()
        name = hashlib.sha256(text).hexdigest() + '.json'
        files = {layer: source.extractfile(layer).read() for layer in manifest['Layers']}
        files[name] = text
        files['manifest.json'] = json.dumps(
            [{**manifest, 'Config': name, 'RepoTags': ['pause:1']}]).encode()
        for path, content in files.items():
            entry = tarfile.TarInfo(path)
            entry.size = len(content)
            out.addfile(entry, io.BytesIO(content))


class Kubernetes:
    """Has one worker in each zone, with the image loaded."""

    def __init__(self, directory):
        self.directory, self.workers, self.volumes = directory, {}, 0
        self.stack = contextlib.ExitStack()
        self.control = self.machine('control')

    def machine(self, name):
        machine = Machine(name, self.directory)
        self.stack.callback(machine.close)
        return machine

    def close(self):
        self.stack.close()

    def kubectl(self, *arguments, **options):
        return self.control.run('kubectl', *arguments, **options)

    def helm(self, *arguments, **options):
        return self.control.run('helm', *arguments, **options)

    def get(self, *arguments):
        return json.loads(self.kubectl('get', *arguments, '-o', 'json'))

    def create(self, *objects):
        self.kubectl('create', '-f', '-',
                     stdin=json.dumps({'apiVersion': 'v1', 'kind': 'List', 'items': objects}))

    def start(self, image, zones):
        self.start_control_plane()
        write_pause_image(image, self.directory / 'pause.tar')
        for number, zone in enumerate(zones, 2):
            self.start_worker(number, zone, [image, self.directory / 'pause.tar'])
        self.create({'apiVersion': 'storage.k8s.io/v1', 'kind': 'StorageClass',
                     'metadata': {'name': 'local', 'annotations': {
                         'storageclass.kubernetes.io/is-default-class': 'true'}},
                     'provisioner': 'kubernetes.io/no-provisioner',
                     'volumeBindingMode': 'WaitForFirstConsumer'})
        clusters.eventually(lambda: [n['spec'].get('taints') for n in self.get('nodes')['items']]
                            == [None] * len(zones), 180, 'the workers being ready', 1)

    def start_control_plane(self):
        c, d = self.control, self.directory
        c.run('sh', '-ec', f'ip link add net type bridge; ip addr add {CONTROL}/16 dev net; '
                           f'ip addr add {API}/32 dev net; ip link set net up; '
                           'ip route add 198.19.0.0/24 dev net; sysctl net.ipv4.ip_forward=1')
        c.run('openssl', 'req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-subj', '/CN=api',
              '-addext', f'subjectAltName=IP:{API},IP:{CONTROL}', '-keyout', d / 'api.key',
              '-out', d / 'api.crt')
        (d / 'tokens').write_text(f'{TOKEN},admin,admin,system:masters\n')
        (d / 'kubeconfig').touch(0o600)
        (d / 'kubeconfig').write_text(json.dumps({
            'apiVersion': 'v1', 'kind': 'Config', 'current-context': 'test',
            'clusters': [{'name': 'test', 'cluster': {
                'server': f'https://{CONTROL}', 'certificate-authority': str(d / 'api.crt')}}],
            'users': [{'name': 'test', 'user': {'token': TOKEN}}],
            'contexts': [{'name': 'test', 'context': {'cluster': 'test', 'user': 'test'}}]}))
        c.start('etcd --data-dir /var/lib/etcd')
        c.start(f'kube-apiserver --etcd-servers http://127.0.0.1:2379 --secure-port 443 '
                f'--advertise-address {CONTROL} --service-cluster-ip-range 198.19.0.0/24 '
                f'--tls-cert-file {d}/api.crt --tls-private-key-file {d}/api.key '
                f'--token-auth-file {d}/tokens --authorization-mode RBAC '
                f'--service-account-issuer https://{API} --service-account-key-file {d}/api.crt '
                f'--service-account-signing-key-file {d}/api.key '
                '--kubelet-preferred-address-types InternalIP')
        clusters.eventually(lambda: self.kubectl('get', '--raw', '/readyz'), 180,
                            'the API server being ready', 1)
        common = f'--kubeconfig {d}/kubeconfig --leader-elect=false --secure-port 0'
        c.start(f'kube-controller-manager {common} --root-ca-file {d}/api.crt '
                f'--service-account-private-key-file {d}/api.key --pvclaimbinder-sync-period 2s '
                '--flex-volume-plugin-dir /run/plugins')
        c.start(f'kube-scheduler {common}')
        c.start(f'kube-proxy --kubeconfig {d}/kubeconfig --proxy-mode nftables '
                '--masquerade-all --conntrack-max-per-core 0 --oom-score-adj 0')
        corefile = c.write('Corefile', '.:53 {\n kubernetes cluster.local {\n'
                                       f'  kubeconfig {d}/kubeconfig test\n }}\n}}\n')
        c.start(f'coredns -conf {corefile}')

    def start_worker(self, number, zone, images):
        m = self.workers[zone] = self.machine(f'worker-{zone}')
        address, socket = f'198.18.0.{number}', '/run/containerd/containerd.sock'
        subprocess.run(['nsenter', '-t', self.control.pid, '--net', 'sh', '-ec',
                        f'ip link add w{number} type veth peer name eth0 netns {m.pid}; '
                        f'ip link set w{number} master net up'], check=True)
        m.run('sh', '-ec', 'ip link add net type bridge; ip link set eth0 master net up; '
                           f'ip addr add {address}/16 dev net; ip link set net up')
        m.write('cni/net.conf', {
            'cniVersion': '0.4.0', 'name': 'net', 'type': 'bridge', 'bridge': 'net',
            'ipam': {'type': 'host-local', 'routes': [{'dst': '198.19.0.0/24'}], 'ranges': [[{
                'subnet': '198.18.0.0/16', 'gateway': CONTROL, 'rangeStart': f'198.18.{number}.1',
                'rangeEnd': f'198.18.{number}.254'}]]}})
        config = m.write('containerd.toml', f'''version = 2
            root = "{m.directory}/containerd"
            disabled_plugins = ["io.containerd.internal.v1.opt"]
            [plugins."io.containerd.grpc.v1.cri"]
            sandbox_image = "pause:1"
            restrict_oom_score_adj = true
            disable_apparmor = true
            cni = {{bin_dir = "{HOME}/lib/cni", conf_dir = "{m.directory}/cni"}}
            ''')
        m.start(f'containerd --config {config}')
        clusters.eventually(lambda: m.run('ctr', 'version'), 60, 'containerd answering', 0.2)
        for image in images:
            m.run('ctr', '-n', 'k8s.io', 'images', 'import', image)
        config = m.write('kubelet.json', {
            'apiVersion': 'kubelet.config.k8s.io/v1beta1', 'kind': 'KubeletConfiguration',
            'containerRuntimeEndpoint': f'unix://{socket}', 'clusterDNS': [CONTROL],
            'clusterDomain': 'cluster.local', 'authorization': {'mode': 'AlwaysAllow'},
            'authentication': {'anonymous': {'enabled': True}, 'webhook': {'enabled': False}},
            'failSwapOn': False, 'failCgroupV1': False, 'makeIPTablesUtilChains': False,
            'oomScoreAdj': 0, 'evictionHard': {'memory.available': '1Mi'}, 'syncFrequency': '5s',
            'imageGCHighThresholdPercent': 100, 'volumePluginDir': '/run/plugins'})
        m.start(f'kubelet --config {config} --kubeconfig {self.directory}/kubeconfig '
                f'--root-dir {m.directory}/kubelet --node-ip {address} '
                f'--node-labels topology.kubernetes.io/zone={zone}')

    def add_volumes(self, count):
        """Makes so many local volumes on each worker. None is used twice."""
        volumes = []
        for m in list(self.workers.values()) * count:
            self.volumes += 1
            path = m.directory / f'volume-{self.volumes}'
            path.mkdir()
            volumes.append({
                'apiVersion': 'v1', 'kind': 'PersistentVolume', 'metadata': {'name': path.name},
                'spec': {'capacity': {'storage': '10Gi'}, 'accessModes': ['ReadWriteOnce'],
                         'storageClassName': 'local', 'local': {'path': str(path)},
                         'nodeAffinity': {'required': {'nodeSelectorTerms': [{'matchExpressions': [
                             {'key': 'kubernetes.io/hostname', 'operator': 'In',
                              'values': [m.name]}]}]}}}})
        self.create(*volumes)
