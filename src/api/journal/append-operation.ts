import { system } from '../../common/platform/system.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { AppendTarget } from './fields.ts';

type AppendOperation = Extract<Operation, { op: 'journal.append' | 'journal.appendToStream' }>;

/** Creates the operation for a batch. Without a stream, every feature level supports it. */
export function toAppendOperation(
  { count, data }: { readonly count: number; readonly data: Uint8Array },
  { stream, after, history }: AppendTarget,
): AppendOperation {
  const batchId = system.randomUUID();
  return stream === undefined
    ? { op: 'journal.append', batchId, count, data }
    : { op: 'journal.appendToStream', batchId, count, data, stream, after, history };
}
