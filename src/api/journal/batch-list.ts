import { scanJsonInSteps } from '../../common/codec/scan-json.ts';
import { splitJsonArrayInSteps } from '../../common/codec/split-json-array.ts';
import { system } from '../../common/platform/system.ts';
import type { Steps } from '../../common/steps.ts';
import { listedBatchesMax } from '../../machines/journal/appends.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import { RequestProblem } from '../core/problem.ts';

type BatchList = {
  /** The `batches` of a `put_batches`, as valid JSON. */
  readonly text: Uint8Array;
  readonly count: number;
  readonly path: string;
};

/** Converts a `put_batches`. Its entries keep their exact bytes, and are not parsed. */
export function* parseBatchList(
  { text, count, path }: BatchList,
  stream: string | undefined,
): Steps<Operation> {
  checkBatchCount(count, path);
  const batches = [];
  for (const data of yield* splitJsonArrayInSteps(text)) {
    const scan = yield* scanJsonInSteps(data);
    if (
      !scan.isValid ||
      !scan.isArray ||
      scan.elementCount === 0 ||
      scan.firstNonObject !== undefined
    )
      throw toProblem(`"${path}.${batches.length}" is not an array of one or more objects`);
    batches.push({ count: scan.elementCount, data, trace: '' });
    yield;
  }
  return { op: 'journal.appendBatches', batchId: system.randomUUID(), stream, batches };
}

export function checkBatchCount(count: number, path: string): void {
  if (count === 0 || count > listedBatchesMax)
    throw toProblem(`"${path}" lists ${count} batches, expected 1 to ${listedBatchesMax}`);
}

const toProblem = (detail: string): RequestProblem =>
  new RequestProblem(
    'wrongShape',
    detail,
    'Send one array for each append, as in [[{"a":1}],[{"b":2}]].',
  );
