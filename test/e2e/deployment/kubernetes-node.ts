import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startProgram } from '../../fixtures/programs.ts';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { until } from '../../fixtures/until.ts';
import { ControlPlane } from './control-plane.ts';
import { createDirectory, run } from './support.ts';

export const nodeAddress = '10.78.0.1';
const podNetwork = '10.78.0.0/24';
const serviceNetwork = '10.0.0.0/24';
const socket = '/run/containerd/containerd.sock';
/** A volume is used only once. */
const volumeCount = 20;
/** The image of a pod's sandbox, which only has to keep running. */
export const pauseImage = 'localhost/pause:1';

/** The kubelet would otherwise change this machine's files and kernel settings. */
const isolate = `
  for path in /var/lib /var/log; do mount -t tmpfs tmpfs $path; done
  for path in /proc/sys/kernel /proc/sys/vm; do mount -o bind,ro $path $path; done
  for name in kernel/panic kernel/panic_on_oops kernel/keys/root_maxkeys kernel/keys/root_maxbytes vm/overcommit_memory vm/panic_on_oom; do
    copy=$(mktemp) && cat /proc/sys/$name > $copy && mount --bind $copy /proc/sys/$name
  done
  mount --bind "$1" /etc/resolv.conf
  # A bridge without an address of its own changes it whenever a pod comes or goes.
  ip link add pods address 02:00:00:00:00:01 up type bridge
  ip address add ${nodeAddress}/24 dev pods
  ip route add ${serviceNetwork} dev pods
  sysctl --quiet --write net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1`;

const containerd = (directory: string): string => `version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${pauseImage}"
restrict_oom_score_adj = true
disable_apparmor = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "${directory}" }`;

const network = {
  ...{ cniVersion: '0.4.0', name: 'pods', type: 'bridge', bridge: 'pods', hairpinMode: true },
  ipam: {
    type: 'host-local',
    subnet: podNetwork,
    routes: [{ dst: serviceNetwork, gw: nodeAddress }],
  },
};

const kubelet = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
  authorization: { mode: 'AlwaysAllow' },
  // Tolerates limits that cannot be raised inside a container.
  featureGates: { KubeletInUserNamespace: true },
  cgroupsPerQOS: false,
  enforceNodeAllocatable: [],
  failSwapOn: false,
  localStorageCapacityIsolation: false,
  volumePluginDir: '/var/lib/volume-plugins',
  containerRuntimeEndpoint: `unix://${socket}`,
  clusterDomain: 'cluster.local',
  clusterDNS: [nodeAddress],
  resolvConf: '',
};

/** Caches for as long as CoreDNS's usual configuration does, so replaced pods have stale records. */
const corefile = (kubeconfig: string): string => `cluster.local {
  kubernetes cluster.local {
    kubeconfig ${kubeconfig} test
    ttl 30
  }
  cache 30
}
. {
  template ANY ANY {
    rcode NXDOMAIN
  }
}`;

const resolverSettings = `nameserver ${nodeAddress}
search default.svc.cluster.local svc.cluster.local cluster.local
options ndots:5
`;

/** The limits of connection tracking belong to the whole machine, so kube-proxy leaves them alone. */
const proxyFlags = [
  ...['--proxy-mode=iptables', `--cluster-cidr=${podNetwork}`, '--oom-score-adj=0'],
  ...['max-per-core', 'tcp-timeout-established', 'tcp-timeout-close-wait'].map(
    name => `--conntrack-${name}=0`,
  ),
];

/** The programs that `startKubernetes` needs, besides etcd. */
export const kubernetesPrograms = [
  ...['podman', 'busybox', 'containerd', '/usr/lib/cni/bridge', 'iptables'],
  ...['kubelet', 'kube-proxy', 'coredns', 'kubectl', 'helm'],
];

export const kubectl = (...args: string[]): Promise<string> => run('kubectl', ...args);

/**
 * Starts a control plane and one node with local volumes and the images of a tar archive. This
 * process then reaches Services by name, like a pod in the namespace `default`. Use it only inside
 * private namespaces, whose end also ends the pods.
 */
export async function startKubernetes(
  scope: Pick<TeardownScope, 'teardown'>,
  images: string,
): Promise<void> {
  const cwd = createDirectory();
  const start = (...command: string[]) => startProgram(scope, command, { cwd });
  const write = (name: string, content: string | object): string => {
    writeFileSync(join(cwd, name), typeof content === 'string' ? content : JSON.stringify(content));
    return join(cwd, name);
  };
  await run('sh', '-ec', isolate, 'sh', write('resolv.conf', resolverSettings));
  const controlPlane = new ControlPlane(nodeAddress);
  scope.teardown(() => controlPlane.close());
  await controlPlane.open();
  write('pods.conf', network);
  await start('containerd', '--config', write('containerd.toml', containerd(cwd))).waitFor(
    /successfully booted/,
  );
  await run('ctr', '--address', socket, '--namespace=k8s.io', 'images', 'import', images);
  const { KUBECONFIG: kubeconfig = '' } = process.env;
  const nodeFlags = [`--kubeconfig=${kubeconfig}`, '--hostname-override=node'];
  const kubeletFile = write('kubelet.yaml', kubelet);
  start('kube-scheduler', `--kubeconfig=${kubeconfig}`, '--leader-elect=false', '--secure-port=0');
  const programs = [
    start('kubelet', ...nodeFlags, `--config=${kubeletFile}`, `--node-ip=${nodeAddress}`),
    start('kube-proxy', ...nodeFlags, ...proxyFlags),
    start('coredns', '-conf', write('Corefile', corefile(kubeconfig))),
  ];
  // The kubelet removes the cgroups of deleted pods.
  scope.teardown(async () => {
    await kubectl('delete', 'statefulsets,deployments,jobs', '--all', '--cascade=foreground');
  });
  const items = Array.from({ length: volumeCount }, (_, index) => createVolume(`volume${index}`));
  await kubectl('create', '-f', write('volumes.yaml', { apiVersion: 'v1', kind: 'List', items }));
  const isReady = async () => / Ready /.test(await kubectl('get', 'nodes'));
  await until('a ready node', isReady, 120_000).catch(({ message }) => {
    throw new Error([message, ...programs.map(({ output }) => output().slice(-2000))].join('\n'));
  });
}

/** Describes the pods, with the ends of their logs, to explain a failure. */
export const describePods = (): Promise<string> =>
  run(
    'sh',
    '-c',
    `kubectl get pods,pvc --output wide; kubectl events --types Warning | tail -20
    for pod in $(kubectl get pods --output name); do echo "$pod"; kubectl logs "$pod" --tail 40; done 2>&1; true`,
  );

function createVolume(name: string): object {
  const path = join('/var/lib', name);
  mkdirSync(path);
  const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'Exists' }];
  return {
    ...{ apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name } },
    spec: {
      capacity: { storage: '10Gi' },
      accessModes: ['ReadWriteOnce'],
      local: { path },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
    },
  };
}
