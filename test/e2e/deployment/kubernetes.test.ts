import { spawn } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { isIsolated } from '../../fixtures/namespaces.ts';
import { until } from '../../fixtures/until.ts';
import { createDirectory, rerunIsolated, run } from './support.ts';

const manifest = 'scripts/kubernetes.yaml';
const url = 'https://127.0.0.1:6443';

/** Starts etcd and kube-apiserver, and returns a function that runs kubectl against them. */
async function startApiServer(t: ExecutionContext, cwd: string) {
  const start = (program: string, ...args: string[]): void => {
    const child = spawn(program, args, { cwd, stdio: 'ignore' });
    t.teardown(() => child.kill('SIGKILL'));
  };
  const token = randomUUID();
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  writeFileSync(join(cwd, 'sa.key'), privateKey.export({ type: 'sec1', format: 'pem' }));
  writeFileSync(join(cwd, 'tokens.csv'), `${token},admin,1,system:masters\n`);
  start('etcd');
  start(
    'kube-apiserver',
    ...['--etcd-servers=http://127.0.0.1:2379', '--cert-dir=.', '--token-auth-file=tokens.csv'],
    ...['--bind-address=127.0.0.1', '--advertise-address=127.0.0.1'],
    ...['--endpoint-reconciler-type=none', '--service-cluster-ip-range=10.0.0.0/24'],
    ...[`--service-account-issuer=${url}`, '--service-account-key-file=sa.key'],
    '--service-account-signing-key-file=sa.key',
  );
  const flags = [
    ...['--kubeconfig=/dev/null', `--cache-dir=${cwd}`, `--server=${url}`, `--token=${token}`],
    ...[`--certificate-authority=${cwd}/apiserver.crt`, '--warnings-as-errors'],
  ];
  const kubectl = (...args: string[]) => run('kubectl', ...flags, ...args);
  await until('kube-apiserver', () => kubectl('get', '--raw=/readyz').catch(() => false), 120_000);
  return kubectl;
}

if (isIsolated) {
  test('the Kubernetes manifest is valid and meets the restricted Pod Security Standard', async t => {
    const directory = createDirectory();
    const kubectl = await startApiServer(t, directory);
    await kubectl('create', 'namespace', 'raft');
    await kubectl('label', 'namespace', 'raft', 'pod-security.kubernetes.io/warn=restricted');
    const apply = (file: string) =>
      kubectl('apply', '--namespace=raft', '--dry-run=server', '--validate=strict', '-f', file);
    t.regex(await apply(manifest), /statefulset.apps\/gossip-raft created \(server dry run\)/);

    const applyEdited = (from: string, to: string) => {
      const file = join(directory, 'edited.yaml');
      writeFileSync(file, readFileSync(manifest, 'utf8').replace(from, to));
      return apply(file);
    };
    await t.throwsAsync(applyEdited('readinessProbe', 'readyProbe'), { message: /unknown field/ });
    await t.throwsAsync(applyEdited('User: 10001', 'User: 0'), { message: /PodSecurity/ });
  });
} else {
  const programs = ['etcd', 'kube-apiserver', 'kubectl'];
  await rerunIsolated(
    'kube-apiserver accepts the Kubernetes manifest in a server-side dry run',
    'kubernetes.test.ts',
    programs,
  );
}
