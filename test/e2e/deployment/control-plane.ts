import { writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { startKubeApiServer } from '../../fixtures/kube-apiserver.ts';
import { startProgram } from '../../fixtures/programs.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { until } from '../../fixtures/until.ts';
import { createDirectory, run } from './support.ts';

const controllersWithoutNode =
  'deployment,replicaset,job,garbagecollector,serviceaccount,pvc-protection';

/**
 * A Kubernetes control plane for an isolated network. Without a node, tests write the status of
 * pods themselves, and `kubectl logs` prints the file `POD.log` in `directory`.
 */
export class ControlPlane {
  readonly directory = createDirectory();
  readonly #scope = new TeardownScope();
  readonly #nodeAddress: string | undefined;

  /** `nodeAddress` is where the pods of a node reach the API server. */
  constructor(nodeAddress?: string) {
    this.#nodeAddress = nodeAddress;
  }

  readonly kubectl = (...args: string[]): Promise<string> =>
    run('kubectl', '--warnings-as-errors', ...args);

  /** Starts the programs, and points every `kubectl` of this process at them. */
  async open(): Promise<void> {
    this.#start('etcd');
    const hasNode = this.#nodeAddress !== undefined;
    const nodeFlags = [
      '--endpoint-reconciler-type=lease',
      '--kubelet-preferred-address-types=InternalIP',
    ];
    const { url, token, caFile } = await startKubeApiServer(
      this.#scope,
      ['127.0.0.1:2379'],
      ['--allow-privileged', ...(hasNode ? nodeFlags : [])],
      this.#nodeAddress,
    );
    const kubeconfig = {
      clusters: [{ name: 'test', cluster: { server: url, 'certificate-authority': caFile } }],
      users: [{ name: 'test', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      'current-context': 'test',
    };
    const realKubectl = await run('sh', '-c', 'command -v kubectl');
    const printLogs = `[ "$1" = logs ] && exec cat "${this.directory}/$2.log"`;
    if (!hasNode) this.#write('kubectl', `#!/bin/sh\n${printLogs}\nexec "${realKubectl}" "$@"\n`);
    Object.assign(process.env, {
      KUBECONFIG: this.#write('kubeconfig', JSON.stringify(kubeconfig)),
      KUBECACHEDIR: this.directory,
      PATH: `${this.directory}${delimiter}${process.env['PATH']}`,
    });
    this.#start(
      'kube-controller-manager',
      ...['--kubeconfig=kubeconfig', '--leader-elect=false', '--secure-port=0'],
      `--controllers=${hasNode ? '*' : controllersWithoutNode}`,
      `--root-ca-file=${caFile}`,
    );
    const hasAccount = () => this.kubectl('get', 'serviceaccount/default').catch(() => false);
    await until('the default service account', hasAccount, 120_000);
  }

  close(): Promise<void> {
    return this.#scope.end();
  }

  #write(name: string, text: string): string {
    writeFileSync(join(this.directory, name), text, { mode: 0o700 });
    return join(this.directory, name);
  }

  #start(...command: string[]): void {
    startProgram(this.#scope, command, { cwd: this.directory, stdio: 'ignore' });
  }
}
