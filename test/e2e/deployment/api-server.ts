import { type ChildProcess, spawn } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { until } from '../../fixtures/until.ts';
import { createDirectory, run } from './support.ts';

const url = 'https://127.0.0.1:6443';

/**
 * A Kubernetes control plane for an isolated network. It has no nodes, so tests write the status of
 * pods themselves, and `kubectl logs` prints the file `POD.log` in `directory`.
 */
export class ApiServer {
  readonly directory = createDirectory();
  readonly #children: ChildProcess[] = [];

  readonly kubectl = (...args: string[]): Promise<string> =>
    run('kubectl', '--warnings-as-errors', ...args);

  /** Starts the programs, and points every `kubectl` of this process at them. */
  async open(): Promise<void> {
    const token = randomUUID();
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    this.#write('sa.key', privateKey.export({ type: 'sec1', format: 'pem' }).toString());
    this.#write('tokens.csv', `${token},admin,1,system:masters\n`);
    const kubeconfig = {
      clusters: [
        { name: 'test', cluster: { server: url, 'certificate-authority': 'apiserver.crt' } },
      ],
      users: [{ name: 'test', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      'current-context': 'test',
    };
    const realKubectl = await run('sh', '-c', 'command -v kubectl');
    const printLogs = `[ "$1" = logs ] && exec cat "${this.directory}/$2.log"`;
    this.#write('kubectl', `#!/bin/sh\n${printLogs}\nexec "${realKubectl}" "$@"\n`);
    Object.assign(process.env, {
      KUBECONFIG: this.#write('kubeconfig', JSON.stringify(kubeconfig)),
      KUBECACHEDIR: this.directory,
      PATH: `${this.directory}${delimiter}${process.env['PATH']}`,
    });
    this.#start('etcd');
    this.#start(
      'kube-apiserver',
      ...['--etcd-servers=http://127.0.0.1:2379', '--cert-dir=.', '--token-auth-file=tokens.csv'],
      ...['--bind-address=127.0.0.1', '--advertise-address=127.0.0.1', '--allow-privileged'],
      ...['--endpoint-reconciler-type=none', '--service-cluster-ip-range=10.0.0.0/24'],
      ...[`--service-account-issuer=${url}`, '--service-account-key-file=sa.key'],
      '--service-account-signing-key-file=sa.key',
    );
    await this.#waitFor('--raw=/readyz');
    this.#start(
      'kube-controller-manager',
      ...['--kubeconfig=kubeconfig', '--leader-elect=false', '--secure-port=0'],
      '--controllers=deployment,replicaset,job,garbagecollector,serviceaccount,pvc-protection',
    );
    await this.#waitFor('serviceaccount/default');
  }

  close(): void {
    for (const child of this.#children) child.kill('SIGKILL');
  }

  #waitFor(resource: string): Promise<unknown> {
    return until(resource, () => this.kubectl('get', resource).catch(() => false), 120_000);
  }

  #write(name: string, text: string): string {
    writeFileSync(join(this.directory, name), text, { mode: 0o700 });
    return join(this.directory, name);
  }

  #start(program: string, ...args: string[]): void {
    this.#children.push(spawn(program, args, { cwd: this.directory, stdio: 'ignore' }));
  }
}
