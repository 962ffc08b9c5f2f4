import type { CallEffect } from '../../machines/contract/call-effects.ts';
import type {
  MachineCommandContext,
  MachineDefinition,
  MachineQueryContext,
} from '../../machines/contract/definition.ts';
import { Aborted } from '../../machines/contract/draft.ts';
import { type MachineCall, TransactionRun } from '../../machines/custom/compute-effects.ts';
import { createPatch } from '../../machines/custom/create-patch.ts';
import { customLimits } from '../../machines/custom/limits.ts';
import { requireDefinition } from '../../machines/custom/missing-code.ts';
import { createState, runQuery } from '../../machines/custom/run.ts';
import type { ActiveMachine, MachineVersion } from '../../machines/custom/state.ts';
import { nextStamp } from './speculative-state.ts';

/*
 * A task is one run of user code under one time limit. Tasks are plain data, so that a server can run
 * them itself or send them to its code process.
 */

export type QueryCall = {
  readonly machine: string;
  readonly query: string;
  readonly input: string | undefined;
  readonly context: MachineQueryContext;
};

export type Task = { readonly limitMs: number } & (
  | {
      readonly type: 'commands';
      readonly transactions: readonly {
        readonly calls: readonly MachineCall[];
        readonly context: MachineCommandContext;
      }[];
      /** The highest stamp that this server has issued. */
      readonly lastStamp: number;
    }
  | { readonly type: 'queries'; readonly queries: readonly QueryCall[] }
  | { readonly type: 'migration'; readonly target: MachineVersion; readonly wantsPatch: boolean }
);

export type TransactionOutcome = {
  readonly effects: readonly CallEffect[];
  /** Whether a command read `context.index`, so that the effects belong in that entry only. */
  readonly hasReadIndex: boolean;
  /** The machines that the commands used, as the transaction leaves them. */
  readonly after: ReadonlyMap<string, ActiveMachine>;
};

/** `result` is JSON text, and `failure` an abort reason. */
export type Answer = { readonly result: string | undefined; readonly failure: string | undefined };

/** The place of a call in a task: its transaction or query, and its position in the transaction. */
export type CallPosition = readonly [item: number, call: number];

/** Why a call did not end, as a phrase without a subject. `code` is the `reason` of its error. */
export type Stop = {
  readonly position: CallPosition;
  readonly code: 'timeLimit' | 'crashed';
  readonly why: string;
};

/**
 * The outcomes of a task's leading items. The stopped item has none, and those before it can lack
 * theirs too.
 */
export type TaskResult = {
  readonly transactions: readonly TransactionOutcome[];
  /** For a migration, the result is its patch. */
  readonly answers: readonly Answer[];
  readonly stop: Stop | undefined;
};

export type TaskEnvironment = {
  readonly definitions: readonly MachineDefinition[];
  /** Runs a synchronous function. Returns false if it was stopped after `limitMs`, at any point. */
  runWithin(limitMs: number, run: () => void): boolean;
  /** Starts a time slice. The returned function reports whether the slice is used up. */
  slice(maxMs: number): () => boolean;
  /** Called before each call of user code. */
  onCall?(position: CallPosition): void;
};

/** Calls that share a time limit start within this time, because setting one is expensive. */
export const batchMaxMs = 10;

/** Runs the leading items of a task on the given machines. It changes no shared data. */
export function executeTask(
  task: Task,
  records: readonly ActiveMachine[],
  environment: TaskEnvironment,
): TaskResult {
  const heads = new Map(records.map(record => [record.name, record]));
  const transactions: TransactionOutcome[] = [];
  const answers: Answer[] = [];
  let position: CallPosition | undefined;
  const onCall = (item: number, call = 0): void => {
    position = [item, call];
    environment.onCall?.(position);
  };
  const step = { definitions: environment.definitions, heads, onCall };
  const runNext = createStep(task, step, { transactions, answers });
  const isBatch = task.type !== 'migration';
  const isOver = isBatch ? environment.slice(batchMaxMs) : () => true;
  const hasEnded = environment.runWithin(task.limitMs + (isBatch ? batchMaxMs : 0), () => {
    while (runNext() && !isOver());
  });
  // The limit can also strike between two items.
  const isStopped = !hasEnded && position?.[0] === transactions.length + answers.length;
  return { transactions, answers, stop: isStopped ? toTimeLimitStop(task, position) : undefined };
}

export function toTimeLimitStop({ type, limitMs }: Task, position: CallPosition = [0, 0]): Stop {
  const setting = type === 'migration' ? 'migrationTimeoutMs' : 'machineTimeoutMs';
  const why = `did not end within ${limitMs} ms, the limit "${setting}"`;
  return { position, code: 'timeLimit', why };
}

type StepContext = {
  readonly definitions: readonly MachineDefinition[];
  readonly heads: Map<string, ActiveMachine>;
  readonly onCall: (item: number, call?: number) => void;
};

/** Returns a function that runs the next item, adds its outcome, and tells whether another may run. */
function createStep(
  task: Task,
  context: StepContext,
  { transactions, answers }: { transactions: TransactionOutcome[]; answers: Answer[] },
): () => boolean {
  if (task.type === 'commands') return createCommandStep(task, context, transactions);
  const { definitions, heads, onCall } = context;
  let resultLength = 0;
  return () => {
    onCall(answers.length);
    if (task.type === 'migration') {
      answers.push(toAnswer(() => migrate(task, context)));
      return false;
    }
    const {
      machine,
      query: name,
      input,
      context: time,
    } = task.queries[answers.length] as QueryCall;
    const record = heads.get(machine) as ActiveMachine;
    const answer = toAnswer(() =>
      runQuery(requireDefinition(definitions, record), record.state, { name, input }, { ...time }),
    );
    resultLength += answer.result?.length ?? 0;
    return answers.push(answer) < task.queries.length && resultLength < customLimits.changeBytes;
  };
}

function createCommandStep(
  { transactions, lastStamp }: Extract<Task, { type: 'commands' }>,
  { definitions, heads, onCall }: StepContext,
  outcomes: TransactionOutcome[],
): () => boolean {
  let [stamp, sizeBytes] = [lastStamp, 0];
  return () => {
    const { calls, context } = transactions[outcomes.length] as (typeof transactions)[number];
    const run = new TransactionRun(calls, {
      definitions,
      context,
      getRecord: machine => heads.get(machine),
      createStamp: record => {
        stamp = nextStamp(stamp, record);
        return stamp;
      },
      onCall: call => onCall(outcomes.length, call),
    });
    run.run();
    const { effects, hasReadIndex, after } = run;
    for (const [name, record] of after) heads.set(name, record);
    sizeBytes += run.sizeBytes;
    const count = outcomes.push({ effects, hasReadIndex, after });
    return count < transactions.length && sizeBytes < customLimits.changeBytes;
  };
}

function migrate(
  { target, wantsPatch }: Extract<Task, { type: 'migration' }>,
  { definitions, heads }: StepContext,
): string | undefined {
  const before = heads.get(target.name)?.state;
  const state = createState(requireDefinition(definitions, target), before);
  if (!wantsPatch) return undefined;
  const patch = createPatch(before, state, customLimits.migrationBytes);
  if (patch !== null) return patch ?? '[]';
  throw new Aborted(`machineFailed - it changes over ${customLimits.migrationBytes} bytes`);
}

function toAnswer(run: () => string | undefined): Answer {
  try {
    return { result: run(), failure: undefined };
  } catch (error) {
    if (!(error instanceof Aborted)) throw error;
    return { result: undefined, failure: error.reason };
  }
}
