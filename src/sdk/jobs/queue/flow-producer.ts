import { queueNameSchema } from '../../../api/jobs/job-fields.ts';
import type { JobInput } from '../../../api/jobs/new-jobs.ts';
import { assertArgument } from '../../../common/errors/arguments.ts';
import { InvalidArgumentError } from '../../../common/errors/invalid-argument.ts';
import { shareIdentity } from '../../../common/errors/share-identity.ts';
import { checkSurplus, guardMethods, variadic } from '../../../common/errors/surplus-arguments.ts';
import { system } from '../../../common/platform/system.ts';
import type { AccessOptions } from '../../http/access-options.ts';
import { addTrace } from '../../trace-context.ts';
import {
  assertRequestFields,
  clusterSchema,
  flowListSchema,
  flowNodeSchema,
  flowOptionsSchema,
} from '../argument-schemas.ts';
import type { AddedJob, JobBackend } from '../backend/backend.ts';
import { type Cluster, createBackend } from '../backend/create-backend.ts';
import { type JobOptions, toJobInput } from '../job-options.ts';
import { type QueuedJob, toQueuedJob } from './queued-job.ts';

/** A job and the jobs that must finish before it. */
export type FlowJob = Omit<JobOptions, 'deduplication'> & {
  readonly queue: string;
  readonly type: string;
  readonly data?: unknown;
  /** Up to 1,000 jobs that run first. The handler reads their results with `dependencies()`. */
  readonly children?: readonly FlowJob[];
};

/** The added jobs, in the shape of the flow. */
export type FlowNode = { readonly job: QueuedJob; readonly children?: readonly FlowNode[] };

export type FlowOptions = AccessOptions & {
  /** Time limit in milliseconds for each request, including retries. Defaults to 30000. */
  readonly requestTimeoutMs?: number;
};

/** A job's index in the batch, and those of its children. */
type Placed = { readonly id: string; readonly index: number; readonly children: readonly Placed[] };

const depthMax = 100;
const jobsMax = 10_000;

/** Adds trees of jobs, in any queues, in which each job runs after its children. */
export class FlowProducer {
  readonly #backend: JobBackend;

  constructor(cluster: Cluster, options: FlowOptions = {}) {
    // biome-ignore lint/complexity/noArguments: a rest parameter would change the public type.
    checkSurplus('new FlowProducer', 2, arguments);
    assertArgument('new FlowProducer', 'cluster', clusterSchema, cluster);
    assertArgument('new FlowProducer', 'options', flowOptionsSchema, options);
    this.#backend = createBackend('new FlowProducer', cluster, options);
  }

  /**
   * Adds a flow of up to 10,000 jobs and 100 levels atomically. Jobs without an ID get a UUID.
   *
   * @example
   * const children = [3, 4].map(data => ({ queue: 'sums', type: 'square', data }));
   * const { job } = await new FlowProducer(client).add({ queue: 'sums', type: 'sum', children });
   */
  async add(flow: FlowJob, ...rest: never[]): Promise<FlowNode> {
    if (rest.length > 0) {
      throw new InvalidArgumentError(
        'FlowProducer.add takes no options; set them on each job, or use queue.configure({ defaults })',
      );
    }
    const [node] = await this.#add('FlowProducer.add', [flow], () => 'flow');
    return node as FlowNode;
  }

  /** Adds several flows atomically. */
  async addBulk(flows: readonly FlowJob[]): Promise<FlowNode[]> {
    assertRequestFields('FlowProducer.addBulk', 'flows', flowListSchema, flows);
    return await this.#add('FlowProducer.addBulk', flows, index => `flows.${index}`);
  }

  async #add(
    call: string,
    flows: readonly FlowJob[],
    getPath: (index: number) => string,
  ): Promise<FlowNode[]> {
    const jobs: JobInput[] = [];
    let jobCount = 0;
    const place = (flow: FlowJob, path: string, depth: number): Placed => {
      jobCount += 1;
      checkSize(call, jobCount, depth);
      assertRequestFields(call, path, flowNodeSchema, flow);
      assertRequestFields(call, `${path}.queue`, queueNameSchema, flow.queue);
      const { queue, children: subflows = [], id = system.randomUUID(), ...job } = flow;
      const children = subflows.map((child, index) =>
        place(child, `${path}.children.${index}`, depth + 1),
      );
      if (children.length > 0)
        job.after = [...children.map(child => child.id), ...(job.after ?? [])];
      return { id, children, index: jobs.push(toJobInput(queue, { ...job, id })) - 1 };
    };
    const roots = flows.map((flow, index) => place(flow, getPath(index), 1));
    const added = await this.#backend.add(addTrace(jobs));
    const toNode = ({ index, children }: Placed): FlowNode => {
      const job = toQueuedJob(this.#backend, added[index] as AddedJob);
      return children.length === 0 ? { job } : { job, children: children.map(toNode) };
    };
    return roots.map(toNode);
  }

  close(): void {
    this.#backend.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
guardMethods(FlowProducer.prototype, 'FlowProducer', { add: variadic, addBulk: 1 }, ['close']);
shareIdentity(FlowProducer, 'FlowProducer');

function checkSize(call: string, jobCount: number, depth: number): void {
  if (depth > depthMax) {
    throw new InvalidArgumentError(
      `${call}: a flow has more than ${depthMax} levels, or contains itself; nothing was added. Add a longer chain in parts, and link them with "after"`,
    );
  }
  if (jobCount > jobsMax) {
    throw new InvalidArgumentError(
      `${call}: one call adds at most ${jobsMax} jobs, counting all parents and children; nothing was added. Split the jobs among several calls`,
    );
  }
}
