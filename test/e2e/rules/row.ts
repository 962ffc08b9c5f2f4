import type { Queue as BullQueue } from 'bullmq';
import type { ProblemCode } from '../../../src/api/core/problem.ts';
import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import type { Client } from '../../../src/sdk/client.ts';
import type { Queue } from '../../../src/sdk/jobs/queue/queue.ts';
import type { EtcdClient } from '../../fixtures/etcd-client.ts';

/** Prepares and inspects the cluster. Each run begins without entries, rules, consumers and keys. */
export type Scene = {
  /** A name that no other run uses, for its queue and the IDs of its jobs. */
  readonly name: string;
  readonly url: string;
  /** A temporary folder. */
  readonly folder: string;
  readonly client: Client;
  readonly queue: Queue;
  /** Writes what the interfaces refuse, as a gateway of an earlier release may have done. */
  readonly servers: ClusterClient;
  /** Throws unless the request succeeds. */
  send<Body>(...request: HttpRequest): Promise<Body>;
};

export type HttpRequest = readonly [method: string, path: string, body?: object];

/** Says why an interface cannot make the call of a row. */
export type Skip = { readonly skip: `${string} ${string}` };

/** The same call in each interface. `given` is the result of the row's `prepare`. */
export type Calls<Given> = {
  readonly http: (given: Given) => HttpRequest;
  readonly sdk: Skip | ((sdk: Pick<Scene, 'client' | 'queue'>, given: Given) => Promise<unknown>);
  readonly cli: Skip | ((given: Given) => readonly string[]);
  readonly bullmq: Skip | ((queue: BullQueue, given: Given) => Promise<unknown>);
  readonly etcd: Skip | ((etcd: EtcdClient, given: Given) => Promise<unknown>);
};

/** A call that must be refused, or that must delete exactly what it names. */
export type Row<Given = never> = Calls<Given> & {
  readonly title: string;
  readonly prepare: (scene: Scene) => Promise<Given>;
  /** The code over HTTP, and the reason in the words of any interface. Without it, the call succeeds. */
  readonly refusal?: { readonly code: ProblemCode; readonly reason: RegExp };
  /** Lists what the call could have changed. */
  readonly list: (scene: Scene) => Promise<readonly string[]>;
  /** The list after the call. */
  readonly remains: readonly string[];
};

/** Checks that the calls take what `prepare` returns, and then hides that type. */
export const row = <Given>(fields: Row<Given>): Row => fields as unknown as Row;
