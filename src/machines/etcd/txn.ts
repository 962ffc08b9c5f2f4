import { endOfKey } from '../../common/codec/byte-string.ts';
import { count, list } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { createRowCounter, type Steps } from '../../common/steps.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { Aborted, type Draft, type States } from '../contract/draft.ts';
import { stepwiseOperation } from '../contract/machine.ts';
import { resultWeights } from '../contract/memory-estimate.ts';
import { needs, type Permission } from '../contract/permission.ts';
import { remedyIf } from '../contract/when-full.ts';
import { currentRevision, scannedKeysMax, writeKey } from '../kv/change.ts';
import { estimateComparison, estimateDeletion } from '../kv/costs.ts';
import { deleteEntries, scanRange } from '../kv/operations.ts';
import { needsRangeRead, needsRangeWrite, withLease } from '../kv/permissions.ts';
import { isReservedKey, toKeyRange } from '../kv/reserved.ts';
import { countKeys, type KeyEntry } from '../kv/select.ts';
import { type KeysState, keysSlot, newestRevision } from '../kv/state.ts';
import { type AliasTable, type EtcdLeaseId, noLeaseId } from '../leases/aliases.ts';
import { dropPrivateLeases, leasesSlot, requireSharedLease } from '../leases/lease-table.ts';
import { comparisonHolds } from './compare.ts';
import { requireLease, resolveLease } from './leases.ts';
import { oldestReadableRevision } from './state.ts';
import {
  branchOf,
  rootBranch,
  type Step,
  type StepOf,
  stepsCodec,
  stepsMax,
  toUserBounds,
} from './steps.ts';

/** The data for the response to one step. It shares all its memory with the state. */
export type StepOutcome = {
  /** The revision as of this step. */
  readonly revision: number;
  /** The immutable state from which a `range` step is read. */
  readonly keys: KeysState;
  /** The keys that a `put` or `delete` step replaced. */
  readonly previous: readonly KeyEntry[];
};

export type TxnOutcome = {
  readonly revision: number;
  readonly branches: ReadonlySet<number>;
  /** Undefined for the steps that did not run. */
  readonly steps: readonly (StepOutcome | undefined)[];
  readonly aliases: AliasTable;
};

const noEntries: readonly KeyEntry[] = [];

/**
 * Runs an etcd transaction. Its result is cached for retries and so holds no keys or values. The
 * member that serves the client gets them from `Draft.observer`, under the number `call`.
 */
export const txnOperation = stepwiseOperation({
  code: 3,
  since: featureLevels.etcdApi,
  input: { call: count(), steps: stepsCodec },
  output: { revision: count(), deleted: count(), branches: list(count(), { max: stepsMax + 1 }) },
  permission: ({ steps }, states) => needsSteps(states, steps),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyIf(
    ({ steps }: { readonly steps: readonly Step[] }, level) =>
      level >= featureLevels.maintenanceRemedies && steps.every(({ kind }) => kind !== 'put'),
  ),
  resultBytes: ({ branches }) => branches.length * resultWeights.number,
  cost: ({ steps }, states) => steps.reduce((sum, step) => sum + estimateStep(step, states), 0),
  *apply(draft, { call, steps }) {
    const outcome = yield* runSteps(draft, steps);
    draft.observer?.(call, outcome);
    let deleted = 0;
    for (const [index, { kind }] of steps.entries()) {
      if (kind === 'delete') deleted += outcome.steps[index]?.previous.length ?? 0;
    }
    return { revision: outcome.revision, deleted, branches: [...outcome.branches] };
  },
  text: ({ steps }) => `ETCD_TXN ${quoteToken(JSON.stringify(steps))}`,
});

/** The rights for all branches, because the ones that will run are not known in advance. */
export const needsSteps = (states: States, steps: readonly Step[]): Permission =>
  needs.all(steps.map(step => needsStep(states, step)));

function needsStep(states: States, step: Step): Permission {
  switch (step.kind) {
    case 'txn':
      return needs.all(step.compare.map(comparison => needsRangeRead(toUserBounds(comparison))));
    case 'range':
      return needsRangeRead(toUserBounds(step));
    case 'put': {
      const { key, lease = noLeaseId, wantsPrevious } = step;
      const write = needsRangeWrite({ start: key, end: endOfKey(key) }, wantsPrevious);
      return withLease(write, resolveLease(states, lease));
    }
    case 'delete':
      return needsRangeWrite(toUserBounds(step), step.wantsPrevious);
  }
}

/** Throws `Aborted`. Steps without writes can run on a draft that is never committed. */
export function* runSteps(draft: Draft, steps: readonly Step[]): Steps<TxnOutcome> {
  const branches = chooseBranches(draft, steps);
  const isStepOver = createRowCounter();
  const outcomes: (StepOutcome | undefined)[] = [];
  for (const step of steps) {
    outcomes.push(branches.has(step.branch) ? yield* runStep(draft, step) : undefined);
    if (isStepOver()) yield;
  }
  // etcd reports a failing put before a failing range, whatever their order.
  for (const step of steps) {
    if (step.kind === 'range' && branches.has(step.branch)) requireReadable(draft, step);
  }
  const { aliases } = draft.get(leasesSlot);
  return { revision: currentRevision(draft), branches, steps: outcomes, aliases };
}

/** Evaluates the comparisons before any step runs, so that nested ones see no earlier write. */
function chooseBranches(draft: Draft, steps: readonly Step[]): ReadonlySet<number> {
  const branches = new Set([rootBranch]);
  for (const [index, step] of steps.entries()) {
    if (step.kind !== 'txn' || !branches.has(step.branch)) continue;
    const succeeded = step.compare.every(comparison => comparisonHolds(draft, comparison));
    branches.add(branchOf(index, succeeded));
  }
  return branches;
}

/** Counts every branch, because the one that will run is unknown. */
export function estimateStep(step: Step, states: States): number {
  if (step.kind === 'delete') return 1 + estimateDeletion(toUserBounds(step), states);
  if (step.kind !== 'txn') return 1;
  return step.compare.reduce((sum, one) => sum + estimateComparison(toUserBounds(one), states), 1);
}

function* runStep(draft: Draft, step: Step): Steps<StepOutcome> {
  let previous = noEntries;
  if (step.kind === 'put') previous = put(draft, step);
  else if (step.kind === 'delete') previous = yield* deleteRange(draft, step);
  // The history lacks this transaction's changes, so the past is read from the state before it.
  const isPast = step.kind === 'range' && step.revision > 0;
  const keys = isPast ? draft.before(keysSlot) : draft.get(keysSlot);
  return { revision: currentRevision(draft), keys, previous };
}

function requireReadable(draft: Draft, step: StepOf<'range'>): void {
  const { revision, isSorted } = step;
  draft.require(revision <= newestRevision(draft.before(keysSlot)), 'futureRevision');
  draft.require(revision === 0 || revision >= oldestReadableRevision(draft.states), 'compacted');
  if (!isSorted) return;
  const keyCount = countKeys(draft.get(keysSlot), toKeyRange(toUserBounds(step)));
  draft.require(keyCount <= scannedKeysMax, 'rangeTooLarge');
}

function put(draft: Draft, { branch, key, value, lease: id }: StepOf<'put'>): readonly KeyEntry[] {
  draft.require(!isReservedKey(key), 'reservedKey');
  const previous = draft.get(keysSlot).keys.get(key);
  if (previous === undefined && (value === undefined || id === undefined)) {
    // If both are missing, etcd reports the lease for a single put, and the key in a transaction.
    if (branch === rootBranch && id !== undefined) findLeaseToAttach(draft, id);
    throw new Aborted('keyNotFound');
  }
  const lease = id === undefined ? (previous?.lease ?? 0) : findLeaseToAttach(draft, id);
  const kept = value === undefined ? previous : undefined;
  writeKey(draft, key, previous, {
    value: kept?.value ?? (value as NonNullable<typeof value>),
    type: kept?.type ?? 'application/octet-stream',
    lease,
    token: 0,
  });
  if (previous === undefined) return noEntries;
  if (previous.lease !== lease) dropPrivateLeases(draft, [previous.lease]);
  return [[key, previous]];
}

function findLeaseToAttach(draft: Draft, id: EtcdLeaseId): number {
  if (id === noLeaseId) return 0;
  const lease = requireLease(draft, id);
  requireSharedLease(draft, lease);
  return lease;
}

function* deleteRange(draft: Draft, step: StepOf<'delete'>): Steps<readonly KeyEntry[]> {
  const entries = yield* scanRange(draft, toKeyRange(toUserBounds(step)));
  yield* deleteEntries(draft, entries);
  return entries;
}
