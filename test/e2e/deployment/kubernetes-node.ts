import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startProgram } from '../../fixtures/programs.ts';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { until } from '../../fixtures/until.ts';
import { createDirectory, run } from './support.ts';

const nodeAddress = '10.78.0.1';
const socket = '/run/containerd/containerd.sock';
const volumeCount = 6;
/** The image of a pod's sandbox, which only has to keep running. */
export const pauseImage = 'localhost/pause:1';

/** The kubelet would otherwise change this machine's files and kernel settings. */
const isolate = `
  for path in /var/lib /var/log; do mount -t tmpfs tmpfs $path; done
  for path in /proc/sys/kernel /proc/sys/vm; do mount -o bind,ro $path $path; done
  for name in kernel/panic kernel/panic_on_oops kernel/keys/root_maxkeys kernel/keys/root_maxbytes vm/overcommit_memory vm/panic_on_oom; do
    copy=$(mktemp) && cat /proc/sys/$name > $copy && mount --bind $copy /proc/sys/$name
  done
  ip link add pods up type bridge
  ip address add ${nodeAddress}/24 dev pods`;

const containerd = (directory: string): string => `version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${pauseImage}"
restrict_oom_score_adj = true
disable_apparmor = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "${directory}" }`;

const network = {
  ...{ cniVersion: '0.4.0', name: 'pods', type: 'bridge', bridge: 'pods' },
  ipam: { type: 'host-local', subnet: '10.78.0.0/24' },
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

/** Stands in for CoreDNS: gives dnsmasq the names of the pods. */
const publishNames = `while sleep 3; do
  kubectl get pods -o jsonpath='{range .items[?(@.status.podIP)]}{.status.podIP} {.spec.hostname}.{.spec.subdomain}.default.svc.cluster.local{"\\n"}{end}' > hosts.new
  cmp -s hosts.new hosts || { mv hosts.new hosts; kill -HUP $0; }
done`;

/**
 * Adds a node with local volumes and the images of a tar archive to the open ControlPlane. It has no
 * kube-proxy. Use it only inside private namespaces, whose end also ends the pods.
 */
export async function startNode(
  scope: Pick<TeardownScope, 'teardown'>,
  images: string,
): Promise<void> {
  const cwd = createDirectory();
  const start = (...command: string[]) => startProgram(scope, command, { cwd });
  const write = (name: string, content: string | object): string => {
    writeFileSync(join(cwd, name), typeof content === 'string' ? content : JSON.stringify(content));
    return join(cwd, name);
  };
  await run('sh', '-ec', isolate);
  write('pods.conf', network);
  await start('containerd', '--config', write('containerd.toml', containerd(cwd))).waitFor(
    /successfully booted/,
  );
  await run('ctr', '--address', socket, '--namespace=k8s.io', 'images', 'import', images);
  const kubeconfig = `--kubeconfig=${process.env['KUBECONFIG']}`;
  start('kube-scheduler', kubeconfig, '--leader-elect=false', '--secure-port=0');
  const node = start(
    'kubelet',
    kubeconfig,
    '--config',
    write('kubelet.yaml', kubelet),
    '--hostname-override=node',
    `--node-ip=${nodeAddress}`,
  );
  const dns = start(
    'dnsmasq',
    '--no-daemon',
    '--conf-file=/dev/null',
    '--no-resolv',
    '--no-hosts',
    '--local=/#/',
    `--addn-hosts=${write('hosts', '')}`,
  );
  start('sh', '-c', publishNames, String(dns.child.pid));
  const items = Array.from({ length: volumeCount }, (_, index) => createVolume(`volume${index}`));
  await run(
    'kubectl',
    'create',
    '-f',
    write('volumes.yaml', { apiVersion: 'v1', kind: 'List', items }),
  );
  const isReady = async () => / Ready /.test(await run('kubectl', 'get', 'nodes'));
  await until('a ready node', isReady, 60_000).catch(({ message }) => {
    throw new Error(`${message}\n${node.output().slice(-3000)}`);
  });
}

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
