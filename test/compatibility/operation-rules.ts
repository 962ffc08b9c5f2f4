import { encodeUtf8 } from '../../src/common/codec/byte-string.ts';
import { decode } from '../../src/common/codec/codec.ts';
import { Draft } from '../../src/machines/contract/draft.ts';
import { jobsSlot } from '../../src/machines/jobs/state.ts';
import { isRemedy } from '../../src/machines/runtime/quota/remedies.ts';
import { resultBytes } from '../../src/machines/runtime/quota/result-memory.ts';
import type { Operation, OperationResult } from '../../src/machines/runtime/registry.ts';
import { createReplicatedState } from '../../src/machines/runtime/replicated-state.ts';
import { isJobReport, mayUseReserve } from '../../src/machines/runtime/retries/idempotency-room.ts';
import {
  getOperationRule,
  isAudited,
  requiredFeatureLevel,
  singleOperation,
} from '../../src/machines/runtime/transaction.ts';
import { servicesSlot } from '../../src/machines/services/state.ts';
import { validateTransaction } from '../../src/server/validation/transaction.ts';
import { listCodecs } from './encodings.ts';

/* Describes how the runtime treats each operation, so that a release can pin that behaviour. */

const codecs = listCodecs();
/** Some rules depend on the size of a job's output. These lengths lie on both sides of their limit. */
const textLengths = [0, 85, 86, 128, 129, 256, 257];
const ordinaryWrite: Operation = { op: 'keys.add', key: encodeUtf8('a'), by: 1 };

/**
 * Returns a heading with `levelMax`, and then one line for each sample of an operation's input or
 * output. A sample is a codec's name and bytes in hexadecimal.
 */
export function describeOperationRules(
  samples: readonly (readonly string[])[],
  levelMax: number,
): string[] {
  const levels = Array.from({ length: levelMax }, (_, index) => index + 1);
  const lines = samples.flatMap(([name = '', hex = '']) => {
    const [, op, side] = /^operation (\S+) (input|output)$/.exec(name) ?? [];
    const codec = codecs.get(name);
    if (op === undefined || codec === undefined) return [];
    const value = { ...(decode(codec, Buffer.from(hex, 'hex')) as object), op };
    const rules =
      side === 'input'
        ? describeInput(value as Operation, levels)
        : describeOutput(value as OperationResult);
    return [`${name}\t${hex}\t${rules}`];
  });
  return [`feature level\t${levelMax}`, ...lines];
}

function describeInput(operation: Operation, levels: readonly number[]): string {
  const { proposedBy, whenFull } = getOperationRule(operation);
  const alone = singleOperation(operation);
  const violation = validateTransaction(alone) ?? '';
  const flags = {
    leaderOnly: violation.includes('only the leader may propose'),
    exclusive: proposedBy === 'clientAlone',
    audited: isAudited(operation),
    report: isJobReport(alone),
    reserve: mayUseReserve(alone),
    reserveForOthers: mayUseReserve({ ...alone, success: [operation, ordinaryWrite] }),
    reserveAsFailure: mayUseReserve({ ...alone, failure: [operation] }),
  };
  const describeQuota = (level: number, isGrown: boolean): string => {
    const draft = createDraft(level, isGrown);
    const factors = textLengths.map(length =>
      whenFull.quotaFactor(padTexts(operation, length), draft),
    );
    return summarize(textLengths, factors);
  };
  const byLevel = (describe: (level: number) => unknown): string =>
    summarize(levels, levels.map(describe));
  return [
    `since ${requiredFeatureLevel(alone)}`,
    ...Object.entries(flags).flatMap(([flag, isSet]) => (isSet ? flag : [])),
    `remedy ${byLevel(level => isRemedy(operation, level))}`,
    `quota ${byLevel(level => describeQuota(level, false))}`,
    `quota with queue and new instance ${byLevel(level => describeQuota(level, true))}`,
  ].join('; ');
}

const describeOutput = (answer: OperationResult): string =>
  `bytes ${resultBytes({ type: 'done', succeeded: true, answers: [answer] })}`;

/** In a grown draft, every queue has jobs and the transaction has added an instance of a service. */
function createDraft(level: number, isGrown: boolean): Draft {
  const at = { term: 1, index: 1, item: 0, nowMs: 0, wallMs: 0 };
  const draft = new Draft(at, { ...createReplicatedState(), level }, () => undefined);
  if (isGrown) {
    draft.set<object>(jobsSlot, { table: { queue: () => ({}), find: () => undefined } });
    draft.set<object>(servicesSlot, { instances: { size: 1 } });
  }
  return draft;
}

/** Lengthens the generated texts of a sample, all of which start with "x". */
function padTexts<Value>(value: Value, length: number): Value {
  if (typeof value === 'string')
    return (value.startsWith('x') ? value.padEnd(length) : value) as Value;
  if (Array.isArray(value)) return value.map(item => padTexts(item, length)) as Value;
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value;
  const entries = Object.entries(value).map(([key, field]) => [key, padTexts(field, length)]);
  return Object.fromEntries(entries);
}

/** Gives the first value, and each later one that differs from its predecessor: `(1, from 9: 2)`. */
function summarize(keys: readonly number[], values: readonly unknown[]): string {
  const changes = values.flatMap((value, index) =>
    index === 0 || value === values[index - 1] ? [] : `from ${keys[index]}: ${value}`,
  );
  return changes.length === 0 ? `${values[0]}` : `(${[values[0], ...changes].join(', ')})`;
}
