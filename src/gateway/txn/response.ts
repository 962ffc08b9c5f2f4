import { expectResult } from '../../api/core/operation-result.ts';
import { toAddedJobs } from '../../api/jobs/job-body.ts';
import { toItemBody, toValueField, toVersionFields } from '../../api/kv/item-body.ts';
import type { Item } from '../../machines/kv/item.ts';
import type { OperationResult } from '../../machines/runtime/registry.ts';
import type { OperationBody } from './schema.ts';

/** Converts an operation's result to its response body, using the HTTP API's names. */
export function toResultBody(
  operation: OperationBody,
  result: OperationResult | undefined,
): object {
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
    case 'put_all': {
      const { batchId: batch, first, last } = expectResult('journal.append', result);
      return { batch, first, last };
    }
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
      return { jobs: toAddedJobs(names, expectResult('jobs.add', result)) };
    }
    case 'complete_job':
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
