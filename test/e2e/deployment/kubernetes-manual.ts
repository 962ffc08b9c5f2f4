import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { connect } from 'node:tls';
import { parse, stringify } from 'yaml';
import { readCodeBlocks } from '../../docs/pages.ts';
import { until } from '../../fixtures/until.ts';
import { kubectl } from './kubernetes-node.ts';
import { createAdminClient, createCheckout, runIn } from './support.ts';

export const serviceUrl = 'https://gossip-raft-api.default.svc:8081';
const settleTimeoutMs = 300_000;

/** Returns a code block of a section of the Kubernetes page. */
export const readBlock = (heading: string, index = 0): string =>
  readCodeBlocks('docs/operations/kubernetes.md', heading)[index] ??
  assert.fail(`"${heading}" has no code block ${index}`);

const isObject = (value: unknown): value is Record<string, unknown> =>
  value?.constructor === Object;

function merge(base: unknown, added: unknown): unknown {
  if (!isObject(base) || !isObject(added)) return added;
  const entries = Object.entries(added).map(([key, value]) => [key, merge(base[key], value)]);
  return { ...base, ...Object.fromEntries(entries) };
}

/** A checkout in which the commands of the Kubernetes page run. */
export class Operator {
  readonly checkout = createCheckout();
  /** Has the CA and the admin token, in the layout of `init`. */
  readonly directory = join(this.checkout, 'data/k8s');
  readonly client = createAdminClient(this.directory);
  #values: unknown = {};

  shell(script: string): Promise<string> {
    return runIn(this.checkout, `set -o pipefail\n${script}`);
  }

  /** Runs a code block of the page. */
  follow(heading: string, index = 0): Promise<string> {
    return this.shell(readBlock(heading, index));
  }

  read(file: string): string {
    return readFileSync(join(this.checkout, file), 'utf8');
  }

  write(file: string, text: string): void {
    mkdirSync(dirname(join(this.checkout, file)), { recursive: true });
    writeFileSync(join(this.checkout, file), text);
  }

  /** Adds to `raft.yaml`. A string is YAML. */
  addValues(...additions: readonly (string | object)[]): void {
    for (const added of additions)
      this.#values = merge(this.#values, typeof added === 'string' ? parse(added) : added);
    this.write('raft.yaml', stringify(this.#values));
  }

  get access(): { ca: string; token: string } {
    const [ca, token] = [this.read('data/k8s/tls/ca.pem'), this.read('data/k8s/admin.token')];
    return { ca, token: token.trim() };
  }

  /** Waits until exactly `count` pods exist, are current and ready, and are the cluster's voters. */
  async awaitServers(count: number): Promise<void> {
    const expected = Array.from({ length: count }, (_, ordinal) => `gossip-raft-${ordinal}`).join();
    await kubectl('rollout', 'status', 'statefulset/gossip-raft', `--timeout=${settleTimeoutMs}ms`);
    for (const ordinal of [count, count + 1]) {
      const timeout = `--timeout=${settleTimeoutMs}ms`;
      await kubectl('wait', '--for=delete', `pod/gossip-raft-${ordinal}`, timeout);
    }
    let body = '';
    const isSettled = async (): Promise<boolean> => {
      body = await (await this.client.request(`${serviceUrl}/v1/cluster`)).text();
      const { health, members } = JSON.parse(body) as Cluster;
      return health === 'GREEN' && members.map(({ id }) => id).join() === expected;
    };
    await until(expected, () => isSettled().catch(() => false), 120_000).catch(() =>
      assert.fail(`expected a healthy cluster of ${expected}, got ${body}`),
    );
  }

  /** Returns the serial numbers of the certificates that the three pods present. */
  readSerialNumbers(): Promise<string[]> {
    const readSerialNumber = async (ordinal: number): Promise<string> => {
      const host = `gossip-raft-${ordinal}.gossip-raft.default.svc`;
      const socket = connect({ host, port: 8081, ca: this.access.ca });
      try {
        await once(socket, 'secureConnect', { signal: AbortSignal.timeout(5000) });
        return socket.getPeerCertificate().serialNumber;
      } finally {
        socket.destroy();
      }
    };
    // DNS can still have the address of a replaced pod, and a connection to it can hang for 70 s.
    const readAll = () => Promise.all([0, 1, 2].map(readSerialNumber)).catch(() => undefined);
    return until('the certificates of the pods', readAll, 60_000);
  }
}

type Cluster = { readonly health: string; readonly members: readonly { readonly id: string }[] };

/** Returns a text that changes when one of the pods is replaced or restarts. */
export const identifyPods = (...ordinals: readonly number[]): Promise<string> =>
  kubectl(
    'get',
    ...ordinals.map(ordinal => `pod/gossip-raft-${ordinal}`),
    '--output=custom-columns=:metadata.uid,:status.containerStatuses[0].restartCount',
  );
