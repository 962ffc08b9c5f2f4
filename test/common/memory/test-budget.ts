import { setImmediate as nextTurn } from 'node:timers/promises';
import { BufferBudget } from '../../../src/common/memory/buffer-budget.ts';
import type {
  BufferHolder,
  BufferOwner,
  BufferStage,
} from '../../../src/common/memory/buffer-holder.ts';
import type { Ports } from '../../../src/common/memory/send-queues.ts';
import { mebibyte } from '../../../src/common/types.ts';

export const createOwner = (caller = 'client', evict = (): void => undefined): BufferOwner => ({
  connection: {},
  describe: () => ({ caller, request: 'GET /v1/kv' }),
  evict,
});

/** A buffer budget whose sweeps and kernel send queues the test controls. */
export class TestBudget {
  readonly budget: BufferBudget;
  /** The callers that were evicted, in order. */
  readonly evicted: string[] = [];
  readonly sendQueues = new Map<Ports, number>();
  readonly #timers: (() => Promise<void>)[] = [];

  constructor(maxBytes = 16 * mebibyte) {
    this.budget = new BufferBudget(maxBytes, {
      startTimer: run => this.#timers.push(run),
      readSendQueues: async () => connection => this.sendQueues.get(connection) ?? 0,
    });
  }

  get hasTimer(): boolean {
    return this.#timers.length > 0;
  }

  open(caller: string, stage: BufferStage = 'response', connection: Ports = {}): BufferHolder {
    const owner = createOwner(caller, () => void this.evicted.push(caller));
    return this.budget.open({ ...owner, connection }, stage);
  }

  /** Opens a holder with a response that only its client can free. */
  send(caller: string, bytes: number): BufferHolder {
    const holder = this.open(caller);
    holder.add(bytes);
    holder.setState('awaitsClient');
    return holder;
  }

  /** Lets `count` sweep intervals pass, and calls `meanwhile` in each. */
  async sweep(count: number, meanwhile = (): void => undefined): Promise<void> {
    for (let sweep = 0; sweep < count; sweep += 1) {
      meanwhile();
      for (const run of this.#timers.splice(0)) await run();
      await nextTurn();
    }
  }
}
