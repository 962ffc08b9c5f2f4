import { quoteToken } from '../../../common/tokenize.ts';
import { isAuthOperation } from '../../auth/state.ts';
import { listExecutedWrites } from '../../etcd/replay.ts';
import { isAppend } from '../../journal/appends.ts';
import { redactSpec } from '../../services/redact.ts';
import type { Command } from '../command.ts';
import type { Operation } from '../registry.ts';
import type { Result } from '../result.ts';
import { formatOperation, type Transaction } from '../transaction.ts';

/*
 * Formats commands as lines of logs.txt, such as `SET name1 Jaggu`. Session and batch IDs are
 * omitted, because they do not affect the stored data.
 */

/**
 * Formats a command as one line, or as one line per transaction in the entry. With the `results` of
 * the transactions, a line records that its conditions failed, which a replay cannot find out.
 */
export function formatCommand(
  command: Command,
  results: readonly Result[] = [],
): readonly string[] {
  switch (command.type) {
    case 'openSession':
      return ['SESSION'];
    case 'tick':
      return ['TICK', ...command.operations.map(formatOperation)];
    case 'raiseLevel':
      return [`LEVEL ${command.level}`];
    case 'setQuota':
      return [`QUOTA ${command.quotaBytes}`];
    case 'setClock':
      return [`CLOCK ${command.fromMs} ${command.toMs}`];
    case 'erase':
      return ['ERASE'];
    case 'transact': {
      const { items, claims: takers } = command;
      const lines = items.map(({ transaction }, offset) =>
        formatTransaction(transaction, results[offset]),
      );
      if (takers !== undefined) lines.push(formatOperation({ op: 'jobs.claim', takers }));
      return lines;
    }
  }
}

/** Returns one line, except that merged appends each keep their own. */
export function formatTransaction(transaction: Transaction, result?: Result): string {
  const { compare, success, failure } = transaction;
  // The JSON form would include token hashes and invitations.
  if (success.some(isAuthOperation) || failure.some(isAuthOperation)) {
    return [...success, ...failure].filter(isAuthOperation).map(formatOperation).join(' ');
  }
  if (isAppendGroup(transaction)) return success.slice(0, -1).map(formatOperation).join('\n');
  const [operation] = success;
  const isSingleOperation = compare.length === 0 && success.length === 1 && operation !== undefined;
  if (isSingleOperation) return formatOperation(withoutComparisons(operation, result));
  const shown = { compare, success: success.map(redact), failure: failure.map(redact) };
  const logged = tookFailureBranch(result) ? { ...shown, succeeded: false } : shown;
  return `TXN ${quoteToken(stringifyTransaction(logged))}`;
}

const isAppendGroup = ({ compare, success }: Transaction): boolean =>
  success.length > 1 &&
  success.at(-1)?.op === 'journal.endGroup' &&
  compare.length === 0 &&
  success.slice(0, -1).every(isAppend);

function withoutComparisons(operation: Operation, result: Result | undefined): Operation {
  if (operation.op !== 'etcd.txn' || result?.type !== 'done') return operation;
  const [outcome] = result.answers;
  if (outcome?.op !== 'etcd.txn') return operation;
  return { ...operation, steps: listExecutedWrites(operation.steps, outcome.branches) };
}

const redact = (operation: Operation): Operation =>
  operation.op === 'services.deploy' ? { ...operation, ...redactSpec(operation) } : operation;

const tookFailureBranch = (result: Result | undefined): boolean =>
  result?.type === 'remembered'
    ? tookFailureBranch(result.result)
    : result?.type === 'done' && !result.succeeded;

/** Serializes a transaction as JSON, with binary data in base64. */
const stringifyTransaction = (transaction: Transaction): string =>
  JSON.stringify(transaction, (_, value) => {
    const isBytes = value?.type === 'Buffer' || value instanceof Uint8Array;
    return isBytes ? { base64: Buffer.from(value.data ?? value).toString('base64') } : value;
  });

/** Parses the JSON form of a transaction, without validating it. */
export const parseTransactionJson = (json: string): unknown =>
  JSON.parse(json, (_, value) =>
    typeof value?.base64 === 'string' ? Buffer.from(value.base64, 'base64') : value,
  );
