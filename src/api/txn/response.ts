import type { TransactResponse } from '../../client/write/transact-response.ts';
import type { Item } from '../../machines/kv/item.ts';
import type { OperationResult } from '../../machines/runtime/registry.ts';
import { abortProblem } from '../abort-problem.ts';
import { expectResult } from '../core/operation-result.ts';
import { toResultField } from '../custom/call-fields.ts';
import { expectAddResult } from '../jobs/add-operation.ts';
import { toAddedJobs } from '../jobs/job-body.ts';
import { expectAppendResult } from '../journal/append-operation.ts';
import { toItemBody, toValueField, toVersionFields } from '../kv/item-body.ts';
import type { OperationBody, TransactionBody } from './schema.ts';

/** Builds the response of `POST /v1/txn`. Throws a RequestProblem if the transaction aborted. */
export function toTransactionBody(
  request: TransactionBody,
  { result, index, leader, journalEpoch }: TransactResponse,
) {
  if (result.type === 'aborted') throw abortProblem(result.reason, result.place);
  const { succeeded, answers } = result;
  const operations = succeeded ? request.then : request.else;
  const results = operations.map((operation, i) => toResultBody(operation, answers[i]));
  const body = { succeeded, revision: findLatestRevision(answers) ?? null, results, index, leader };
  return journalEpoch === undefined ? body : { ...body, journal_epoch: journalEpoch };
}

/** Returns the key-value revision after a transaction, or undefined if no keys were involved. */
function findLatestRevision(answers: readonly OperationResult[]): number | undefined {
  const revisions = answers.filter(answer => 'revision' in answer).map(({ revision }) => revision);
  return revisions.length === 0 ? undefined : Math.max(...revisions);
}

/** Converts an operation's result to its response body, using the HTTP API's names. */
function toResultBody(operation: OperationBody, result: OperationResult | undefined) {
  return { op: operation.op, ...toResultFields(operation, result) };
}

function toResultFields(operation: OperationBody, result: OperationResult | undefined): object {
  switch (operation.op) {
    case 'put': {
      const { item, previous } = expectResult('keys.put', result);
      const before = previous === undefined ? null : toItemBody(previous);
      return operation.prev
        ? Object.assign(toItemMetadata(item), { prev: before })
        : toItemMetadata(item);
    }
    case 'delete': {
      const { deleted, previous } = expectResult('keys.delete', result);
      const isSingleKey = operation.key !== undefined;
      const before = operation.prev ? { prev: previous.map(toItemBody) } : {};
      return { deleted: isSingleKey ? deleted > 0 : deleted, ...before };
    }
    case 'get': {
      const [item] = expectResult('keys.range', result).items;
      if (item?.value === undefined) return { exists: false };
      return { exists: true, ...toValueField(item.value), ...toItemMetadata(item) };
    }
    case 'range': {
      const { items, count } = expectResult('keys.range', result);
      return { count, keys: items.map(toItemBody) };
    }
    case 'incr': {
      const { item } = expectResult('keys.add', result);
      return { value: item.value ?? '', ...toItemMetadata(item) };
    }
    case 'put_all':
    case 'put_batches': {
      const { batchId: batch, first, last } = expectAppendResult(result);
      return { batch, first, last };
    }
    case 'delete_stream':
      return { deleted: expectResult('journal.deleteStream', result).existed };
    case 'open_consumer':
      return { next: expectResult('journal.openConsumer', result).next };
    case 'grant': {
      const { lease, ttlMs } = expectResult('leases.grant', result);
      return { lease, ttl_ms: ttlMs };
    }
    case 'revoke':
      return { ended: expectResult('leases.revoke', result).ended };
    case 'acquire':
      return toLockBody(expectResult('keys.acquire', result));
    case 'renew':
      return toLockBody(expectResult('keys.renew', result));
    case 'add_jobs': {
      const names = operation.jobs.map(({ id: name }) => ({ name }));
      return { jobs: toAddedJobs(names, expectAddResult(result)) };
    }
    case 'call':
      return toResultField(expectResult('custom.call', result).result);
    case 'move_consumer':
    case 'fail_consumer':
    case 'remove_consumer':
    case 'complete_job':
    case 'complete_step':
    case 'send':
    case 'cancel_job':
    case 'promote_job':
    case 'release':
    case 'guard':
      return {};
  }
}

const toItemMetadata = (item: Item): object =>
  Object.assign(
    toVersionFields(item),
    item.lease === undefined ? undefined : { lease: item.lease },
  );

const toLockBody = ({
  token,
  lease,
  ttlMs,
}: {
  readonly token?: number | undefined;
  readonly lease: number;
  readonly ttlMs: number;
}) => ({ token, lease, ttl_ms: ttlMs });
