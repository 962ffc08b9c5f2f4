import { servedLevelMin } from '../../../src/common/feature-levels.ts';
import type { HostContext } from '../../../src/host/core/host-context.ts';
import type { DispatcherConnection } from '../../../src/host/jobs/claim-connection.ts';
import { JobDispatcher } from '../../../src/host/jobs/dispatcher.ts';
import { UnappliedEnds } from '../../../src/host/leases/unapplied-ends.ts';
import { appendWrites } from '../../../src/host/write-path.ts';
import { getJobId } from '../../../src/machines/jobs/job.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import {
  type Command,
  decodeCommand,
  encodeCommand,
} from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  applyEntry,
  createReplicatedState,
} from '../../../src/machines/runtime/replicated-state.ts';
import { addJobOperation, transactCommand, txn } from '../../fixtures/commands.ts';

type Entry = { readonly term: number; readonly payload: Uint8Array };

/** Creates a fake leader that commits on demand and records the responses sent to workers. */
export function createLeader() {
  const state = createReplicatedState();
  const world = { term: 1, role: 'leader', isBusy: false, isDiskLow: false, nowMs: 1000 };
  const log: Entry[] = [];
  const entryWaiters = new Map<number, (isApplied: boolean) => void>();
  const responses: string[] = [];
  /** The number of entries in each proposal. A proposal costs one replication round. */
  const rounds: number[] = [];
  let timers: { readonly afterMs: number; readonly run: () => void }[] = [];
  let notifyApplied = (): void => undefined;
  let notifyDeposed = (): void => undefined;
  let sequence = 0;
  const position = (index: number) => ({ index, term: log[index - 1]?.term ?? 0 });
  const context = {
    applyLoop: { state },
    host: {
      view: () => ({
        ...world,
        positionAt: position,
        stamp: () => world.nowMs,
        listLowReserves: () => (world.isDiskLow ? ['n0'] : []),
      }),
      now: () => 0,
      wallNow: () => world.nowMs,
    },
    requests: {
      onAdvance: (run: () => void) => {
        notifyApplied = run;
      },
      onDeposed: (run: () => void) => {
        notifyDeposed = run;
      },
      propose: (payloads: readonly Uint8Array[], callback: (answer: object) => void) => {
        rounds.push(payloads.length);
        for (const payload of payloads) {
          if (!world.isBusy) log.push({ term: world.term, payload });
          const type = world.isBusy ? 'refused' : 'appended';
          callback({ type, position: position(log.length) });
        }
      },
      appliedAt: ({ index }: { index: number }, callback: (isApplied: boolean) => void) =>
        entryWaiters.set(index, callback),
    },
    timers: {
      after: (afterMs: number, run: () => void) => {
        timers.push({ afterMs, run });
        return () => undefined;
      },
    },
  } as unknown as HostContext;
  const dispatcher = new JobDispatcher(context);
  dispatcher.start();
  const proposeCommands = (commands: readonly Command[]): void =>
    appendWrites(
      { dispatcher, unappliedEnds: new UnappliedEnds(), ...context },
      commands.map(encodeCommand),
      commands,
      () => undefined,
    );
  const append = (command: Command): void => {
    log.push({ term: world.term, payload: encodeCommand(command) });
  };
  const commit = (count = Number.POSITIVE_INFINITY): void => {
    const last = state.appliedIndex + count;
    while (state.appliedIndex < Math.min(last, log.length)) {
      const index = state.appliedIndex + 1;
      const { term, payload } = log[index - 1] as Entry;
      applyEntry(state, { index, term, wallMs: world.nowMs, kind: 'command', payload });
      entryWaiters.get(index)?.(true);
      notifyApplied();
    }
  };
  append({ type: 'openSession', nonce: '' });
  append({ type: 'raiseLevel', level: servedLevelMin });
  commit();
  const transaction = (...operations: Operation[]): Command => {
    sequence += 1;
    return transactCommand({ session: 1, sequence }, txn(...operations));
  };
  return {
    ...{ state, dispatcher },
    propose(operation: Operation): void {
      proposeCommands([transaction(operation)]);
    },
    ...{ world, log, responses, rounds, append, commit },
    /** Opens a dispatcher connection. Its responses are recorded with `name` as a prefix. */
    open: (name = ''): DispatcherConnection =>
      dispatcher.open({
        claimed: id => {
          const jobs = (state.states['jobs'] as JobsState).table.claimed(id);
          responses.push(`${name}${id}: ${jobs.map(({ payload }) => payload).join()}`);
        },
        empty: id => responses.push(`${name}${id}: nothing`),
        ended: () => responses.push(`${name}ended`),
      }),
    /** Proposes one add command per payload. */
    add(...payloads: string[]): void {
      proposeCommands(payloads.map(payload => transaction(addJobOperation(payload))));
    },
    /** Proposes a worker's results for all jobs of a claim request. */
    complete(id: string): void {
      const words = (state.states['jobs'] as JobsState).table.claimed(id).map(
        job =>
          ({
            type: 'complete',
            id: getJobId(job),
            token: job.run.token,
            result: undefined,
          }) as const,
      );
      proposeCommands([transaction({ op: 'jobs.settle', words })]);
    },
    timerCount: (): number => timers.length,
    claims: (): number =>
      log.filter(({ payload }) => {
        const command = decodeCommand(payload);
        return command.type === 'tick' && command.operations[0]?.op === 'jobs.claim';
      }).length,
    /** Runs the timers whose delay is at most `ms`. */
    wait(ms: number): void {
      const dueTimers = timers.filter(({ afterMs }) => afterMs <= ms);
      timers = timers.filter(timer => !dueTimers.includes(timer));
      for (const { run } of dueTimers) run();
    },
    /** Simulates losing leadership and being re-elected in a later term. */
    reelect(): void {
      notifyDeposed();
      world.term += 1;
    },
  };
}

export const claimRequest = (id: string, max = 1) => ({
  ...{ id, worker: `worker ${id}`, queues: ['q'], max, leaseMs: undefined },
});
