import { RequestProblem } from '../../../api/core/problem.ts';
import { ClusterError } from '../../../common/errors/cluster-error.ts';
import { warnOnce } from '../../../common/errors/warn-once.ts';
import { parseStoredNumber } from '../../../common/stored-number.ts';
import type { WriteOptions } from '../arguments/call-options.ts';
import { followPages, readKeyPage } from '../keys/key-pages.ts';
import { type KeyRange, rangeOfKey, selectRange } from '../keys/key-range.ts';
import type { ClientSession } from '../transport/transport.ts';
import type { PreparedOperation, PreparedTransaction } from './prepared-transaction.ts';

/* Releases up to 0.7.0 compared numbers as text, and listed 100 keys unless given a limit. */

type NumberComparison = KeyRange & {
  readonly key?: string;
  readonly is: '<' | '>';
  readonly value: number;
};

const comparesNumber = (comparison: object): comparison is NumberComparison =>
  'value' in comparison && typeof comparison.value === 'number';

/** Returns the form of a rejected transaction that 0.7.0 sent. Throws if that must not replace it. */
export async function findFallback(
  session: ClientSession,
  transaction: PreparedTransaction,
  options: WriteOptions,
  error: unknown,
): Promise<PreparedTransaction> {
  if (!(error instanceof ClusterError || error instanceof RequestProblem)) throw error;
  const numbers = transaction.compare.filter(comparesNumber);
  const operations = [...transaction.success, ...transaction.failure];
  const hasWholeList = operations.some(({ isWholeList }) => isWholeList);
  // The key may belong to this call from before an upgrade, whose result the cluster then returns.
  if (error.code === 'keyConflict' && (numbers.length > 0 || hasWholeList))
    return withShortLists(withTextComparisons(transaction));
  if (numbers.length > 0 && lacksNumbers(error)) {
    // A repeated call must get its stored result, whatever the values are by now.
    if (options.idempotencyKey === undefined)
      for (const comparison of numbers) await requireSameOrder(session, comparison, options);
    warnOnce(
      'text comparison',
      'transaction: this cluster or gateway compares numbers as text, so that 9 > 100; upgrade it to feature level 16',
    );
    return withTextComparisons(transaction);
  }
  const isReadOnly =
    options.idempotencyKey === undefined &&
    operations.every(({ op }) => op === 'get' || op === 'list');
  if (error.code !== 'tooLarge' || !hasWholeList || !isReadOnly) throw error;
  warnOnce(
    'short list',
    'transaction: a list without a limit exceeds 64 KiB, so only its first 100 keys are returned; pass a limit, or use kv.scan',
  );
  return withShortLists(transaction);
}

const lacksNumbers = ({ code, message }: ClusterError | RequestProblem): boolean =>
  ['level', 'notUnderstood', 'invalidOperation'].includes(code) ||
  (code === 'wrongShape' && /compare\.\d+\.value/.test(message));

/** Throws if a text comparison gives the wrong result for a current value. */
async function requireSameOrder(
  session: ClientSession,
  comparison: NumberComparison,
  options: WriteOptions,
): Promise<void> {
  const { key, is, value: number } = comparison;
  const holds = <Type>(left: Type, right: Type) => (is === '<' ? left < right : left > right);
  const range = key === undefined ? selectRange(comparison) : rangeOfKey(key);
  const first = await readKeyPage(session, range, options);
  let [holdsAsText, holdsAsNumber] = [true, true];
  for await (const { keys } of followPages(session, first, range, options)) {
    holdsAsText &&= keys.every(({ value = '' }) => holds(value, String(number)));
    holdsAsNumber &&= keys.every(({ value }) => holds(parseStoredNumber(value), number));
  }
  if (holdsAsText === holdsAsNumber) return;
  throw new ClusterError(
    'level',
    `this cluster or gateway compares numbers as text, which is wrong for ${JSON.stringify(comparison)}; upgrade it to feature level 16, or read the key and compare its revision`,
  );
}

const withTextComparisons = (transaction: PreparedTransaction): PreparedTransaction => ({
  ...transaction,
  compare: transaction.compare.map(comparison =>
    comparesNumber(comparison) ? { ...comparison, value: String(comparison.value) } : comparison,
  ),
});

function withShortLists({ compare, success, failure }: PreparedTransaction): PreparedTransaction {
  const shorten = ({ op, body, isWholeList }: PreparedOperation): PreparedOperation => ({
    op,
    body: isWholeList ? { ...body, limit: undefined } : body,
    isWholeList: false,
  });
  return { compare, success: success.map(shorten), failure: failure.map(shorten) };
}
