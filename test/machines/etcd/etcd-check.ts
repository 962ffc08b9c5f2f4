import { isDeepStrictEqual } from 'node:util';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { type Step, toUserBounds } from '../../../src/machines/etcd/steps.ts';
import type { StepOutcome, TxnOutcome } from '../../../src/machines/etcd/txn.ts';
import { toKeyRange } from '../../../src/machines/kv/reserved.ts';
import { scanKeys } from '../../../src/machines/kv/select.ts';
import { fromEtcdLeaseId, getEtcdLeaseId } from '../../../src/machines/leases/aliases.ts';
import type { LeasesState } from '../../../src/machines/leases/lease-table.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { randomImport } from '../../../src/simulation/models/etcd/generators.ts';
import { etcdModel, runModelSteps } from '../../../src/simulation/models/etcd/model.ts';
import { getKeysData, type KeyData, listRows } from '../../../src/simulation/models/keys/data.ts';
import { getEtcdId, leasesModel } from '../../../src/simulation/models/keys/leases-model.ts';
import { keysModel } from '../../../src/simulation/models/keys/model.ts';
import type { ModelDraft } from '../../../src/simulation/models/model-draft.ts';
import { DifferentialLog } from '../differential-log.ts';

const entriesMax = 150;

type Rows = Iterable<readonly [string, KeyData]>;
type KeysByRevision = ReadonlyMap<string, KeyData>[];

/**
 * Checks `count` random logs, in which etcd's operations mix with ours, against the reference
 * models. Returns the first mismatch.
 */
export function checkEtcd(count: number): string | undefined {
  for (let seed = 1; seed <= count; seed += 1) {
    const failure = checkSeed(seed);
    if (failure !== undefined) return `seed ${seed}, ${failure}`;
  }
  return undefined;
}

function checkSeed(seed: number): string | undefined {
  const random = new Random(seed);
  const differential = new DifferentialLog();
  differential.apply(encodeCommand({ type: 'openSession', nonce: '' }));
  differential.apply(encodeCommand({ type: 'raiseLevel', level: supportedFeatureLevel }));
  const keysByRevision: KeysByRevision = [];
  for (let step = 1; step <= entriesMax; step += 1) {
    const { draft: before } = differential.known;
    const context = { draft: before, holder: 'holder', value: `${step}`, ttlMs: 1000 };
    const success = Array.from({ length: random.chance(0.2) ? 3 : 1 }, () =>
      seed % 2 === 1 && random.chance(0.08)
        ? randomImport(random, context)
        : random
            .pick([etcdModel, etcdModel, etcdModel, keysModel, leasesModel])
            .operation(random, context),
    );
    let outcome: TxnOutcome | undefined;
    differential.log.state.observer = (_, observed) => {
      outcome = observed as TxnOutcome;
    };
    const failure =
      differential.run([{ compare: [], success, failure: [] }], step) ??
      findOutcomeMismatch(before, success, outcome, keysByRevision) ??
      findHistoryMismatch(differential);
    if (failure !== undefined) return `entry ${step}, ${JSON.stringify(success)}: ${failure}`;
    const { revision, keys } = getKeysData(differential.known.draft);
    keysByRevision[revision] = keys;
    if (random.chance(0.1)) differential.log.restart();
  }
  return undefined;
}

const describeRows = (rows: Rows, getId: (lease: number) => bigint): string[] =>
  Array.from(rows, ([key, { value, type, version, createRevision, modRevision, lease }]) =>
    [key, value, type, version, createRevision, modRevision, getId(lease)].join(' '),
  );

const readRows = (step: Step, { keys, previous }: StepOutcome): Rows =>
  step.kind === 'range'
    ? scanKeys(keys, toKeyRange(toUserBounds(step)), step.revision || undefined)
    : previous;

/** Compares the data that the observer gets for a response with the model's. */
function findOutcomeMismatch(
  draft: ModelDraft,
  [operation, ...others]: readonly Operation[],
  outcome: TxnOutcome | undefined,
  keysByRevision: KeysByRevision,
): string | undefined {
  if (operation?.op !== 'etcd.txn' || others.length > 0 || outcome === undefined) return undefined;
  const { outcomes } = runModelSteps(draft, operation.steps);
  const getActualId = (lease: number) => fromEtcdLeaseId(getEtcdLeaseId(outcome.aliases, lease));
  for (const [index, step] of operation.steps.entries()) {
    const [actual, expected] = [outcome.steps[index], outcomes[index]];
    if (actual?.revision !== expected?.revision) return `step ${index} has another revision`;
    if (actual === undefined || expected === undefined) continue;
    const isPast = step.kind === 'range' && step.revision > 0;
    const rows = isPast
      ? listRows(keysByRevision[step.revision] ?? new Map(), step)
      : expected.rows;
    const got = describeRows(readRows(step, actual), getActualId);
    const wanted = describeRows(rows, lease => getEtcdId(draft, lease));
    if (!isDeepStrictEqual(got, wanted)) return `step ${index} has [${got}], expected [${wanted}]`;
  }
  return undefined;
}

/** Checks that the retained history reaches back far enough, and keeps the chosen lease IDs. */
function findHistoryMismatch({
  log,
  known: { draft },
  states,
}: DifferentialLog): string | undefined {
  const { changeSets, changes } = log.keys.history;
  const { oldestRevision, revision } = getKeysData(draft);
  if (changeSets.first !== oldestRevision + 1 || changeSets.end !== revision + 1) {
    return `the history holds ${changeSets.first} to ${changeSets.end - 1}, expected ${oldestRevision + 1} to ${revision}`;
  }
  const { aliases } = states['leases'] as LeasesState;
  for (const { before } of changes.items()) {
    const lease = before?.value === undefined ? 0 : before.lease;
    const id = fromEtcdLeaseId(getEtcdLeaseId(aliases, lease));
    if (id !== getEtcdId(draft, lease)) return `the history shows lease ${lease} as ${id}`;
  }
  return undefined;
}
