import { join } from 'node:path';
import * as bullmq6 from 'bullmq';
import { createBackendFactory } from '../../../src/sdk/bullmq/index.ts';
import { runCli } from '../../fixtures/cli-runner.ts';
import { installLibrary, installPackage } from '../../fixtures/install-library.ts';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import type { TestCluster } from '../../fixtures/test-cluster.ts';
import type { RedisServer } from './redis-server.ts';

type Owner = Pick<TeardownScope, 'teardown'>;
type Library = Pick<typeof bullmq6, 'Queue' | 'Worker' | 'FlowProducer'>;

/** One version of BullMQ on one backend. A queue's name may begin with `PREFIX:`. */
export class BullSystem {
  readonly #scope: Owner;
  readonly #library: Library;
  readonly #connection: never;
  readonly #factory: never;
  readonly #queues = new Map<string, bullmq6.Queue>();

  private constructor(scope: Owner, library: Library, connection: object, factory?: object) {
    this.#scope = scope;
    this.#library = library;
    this.#connection = connection as never;
    this.#factory = factory as never;
  }

  static onRedis(scope: Owner, { client }: RedisServer, version: 5 | 6): BullSystem {
    return new BullSystem(scope, version === 6 ? bullmq6 : installLibrary('bullmq', 5), client);
  }

  static onCluster(scope: Owner, { url }: TestCluster): BullSystem {
    return new BullSystem(scope, bullmq6, {}, createBackendFactory(url));
  }

  queue(fullName: string): bullmq6.Queue {
    const [name, options] = this.#locate(fullName);
    const queue =
      this.#queues.get(fullName) ??
      this.#closeLater(new this.#library.Queue(name, options, this.#factory));
    this.#queues.set(fullName, queue);
    return queue;
  }

  flows(): bullmq6.FlowProducer {
    const options = { connection: this.#connection };
    return this.#closeLater(new this.#library.FlowProducer(options, this.#factory));
  }

  work(fullName: string, processor: bullmq6.Processor | null, extra = {}): bullmq6.Worker {
    const [name, options] = this.#locate(fullName);
    return this.#closeLater(
      new this.#library.Worker(name, processor, { ...options, ...extra }, this.#factory),
    );
  }

  #locate(fullName: string): [string, { readonly prefix: string; readonly connection: never }] {
    const end = fullName.lastIndexOf(':');
    const prefix = end < 0 ? 'bull' : fullName.slice(0, end);
    return [fullName.slice(end + 1), { prefix, connection: this.#connection }];
  }

  #closeLater<Closable extends { close(): Promise<void> }>(closable: Closable): Closable {
    this.#scope.teardown(() => closable.close());
    return closable;
  }
}

/** Returns the environment in which the CLI finds the cluster and that version of `ioredis`. */
export const createImportEnv = ({ folder }: TestCluster, ioredisVersion = 6) => ({
  GOSSIP_RAFT_CONFIG: join(folder, 'client.json'),
  NODE_PATH: installPackage('ioredis', ioredisVersion),
});

export const runImport = (cluster: TestCluster, args: readonly string[], env: object = {}) =>
  runCli(['import', 'bullmq', ...args], { env: { ...createImportEnv(cluster), ...env } });
