import { randomUUID } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import {
  connect,
  type ProcessorContext,
  type StepContext,
  UnrecoverableError,
  Worker,
} from '../../../src/sdk/jobs/index.ts';
import { until } from '../../fixtures/until.ts';
import { appendToLedger } from './ledger.ts';
import {
  counterKeys,
  fatalShipAttempts,
  type Order,
  type OrderResult,
  queueName,
} from './order.ts';
import type { WorkerSettings } from './worker-pool.ts';

/* A worker process that fulfils orders, and writes to the ledger what its handler does and sees. */

const { target, ledger, handlerVersion, concurrency }: WorkerSettings & { target: string } =
  JSON.parse(process.argv[2] ?? '');
const connectMaxMs = 120_000;
const workMs = 20;
const coolOffMs = 500;
const shortDeadlineMs = 5000;
const dayMs = 86_400_000;
/** Each kill costs the running steps an attempt, which must not decide an order's outcome. */
const survivingAttempts = 100;
const backoff = { kind: 'fixed', ms: 100 } as const;

type Action = (value: string, context: StepContext) => unknown;

/** Returns a `step` that writes a line when its function begins, and one when it has an outcome. */
const createRecordedStep =
  (id: string, { step }: ProcessorContext) =>
  async (name: string, act?: Action, maxAttempts = survivingAttempts): Promise<string> => {
    const run = async (context: StepContext): Promise<string> => {
      const [value, { idempotencyKey }] = [randomUUID(), context];
      appendToLedger(ledger, { id, event: 'entered', step: name, value, idempotencyKey });
      await act?.(value, context);
      // Lets kills fall between a step's effect and the report of its result.
      await wait(workMs);
      return value;
    };
    try {
      const value = await step(name, run, { maxAttempts, backoff });
      appendToLedger(ledger, { id, event: 'resolved', step: name, value });
      return value;
    } catch (error) {
      appendToLedger(ledger, { id, event: 'threw', step: name, value: (error as Error).name });
      throw error;
    }
  };

async function fulfil(id: string, order: Order, context: ProcessorContext): Promise<OrderResult> {
  const { kind, quantity: by } = order;
  const step = createRecordedStep(id, context);
  const count = (name: keyof typeof counterKeys): Promise<string> =>
    step(name, (value, { commit }) =>
      commit(value, { success: [{ op: 'increment', key: counterKeys[name], by }] }),
    );
  const ship = (): void => {
    if (kind === 'fatal') process.kill(process.pid, 'SIGKILL');
    if (kind === 'unshippable') throw new UnrecoverableError('no such address');
  };

  // Version 2 adds `screen`, and swaps `charge` and `reserve`.
  if (handlerVersion === 2) {
    await step('screen');
    await count('reserve');
  }
  const receipt = await step('charge');
  if (handlerVersion === 1) await count('reserve');

  appendToLedger(ledger, { id, event: 'waiting', handlerVersion });
  const timeoutMs = kind === 'unapproved' ? shortDeadlineMs : dayMs;
  const approval = (await context.receive<string>('approval', { timeoutMs })) ?? null;
  appendToLedger(ledger, { id, event: 'received', value: approval });
  const undo = async (outcome: string): Promise<OrderResult> => {
    await count('unreserve');
    await step('refund');
    return { outcome, receipt, approval, handlerVersion };
  };
  if (approval === null) return undo('not approved');
  await context.sleep('cool-off', coolOffMs);
  try {
    await step('ship', ship, kind === 'fatal' ? fatalShipAttempts : survivingAttempts);
  } catch (error) {
    return undo((error as Error).name);
  }
  await step('mail');
  return { outcome: 'shipped', receipt, approval, handlerVersion };
}

const worker = new Worker<Order>(
  target.startsWith('http://') ? target : connect({ config: target }),
  queueName,
  (job, context) =>
    job.type === 'order'
      ? fulfil(job.id, job.data, context)
      : context.receive('approval', { timeoutMs: dayMs }),
  { concurrency },
);
// Leader kills cause errors, from which the worker must recover.
worker.on('error', () => undefined);
process.once('disconnect', () => process.exit());
// `waitUntilReady` rejects while the cluster has no leader.
const connectWorker = () => worker.waitUntilReady().then(() => true);
await until('the cluster', () => connectWorker().catch(() => false), connectMaxMs);
process.send?.('ready');
