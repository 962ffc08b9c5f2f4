import { hash } from 'node:crypto';
import { toUniqueHolder } from '../../common/lock-holder.ts';
import { system } from '../../common/platform/system.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { Transaction } from '../../machines/runtime/transaction.ts';
import type { RouteContext } from '../http/context.ts';
import type { WriteOptions } from '../http/route.ts';

/**
 * The SDK and the command `lock` make their holders unique themselves, and wait until a watch shows
 * that holder. It must stay unchanged, because the watch may use a gateway of the previous release.
 */
const clientSuffix = /(#[0-9a-f]{16}|:\d+:[0-9a-f-]{36})$/;

/**
 * Returns the holder of one acquisition. A retry with an idempotency key gets the same holder, so that
 * it continues the wait of the first attempt. Two users may choose the same key, so the token counts too.
 */
export function createHolder(
  name: string,
  { client }: RouteContext,
  { idempotency }: WriteOptions,
): string {
  const acquisition = JSON.stringify([client.token, idempotency ?? system.randomUUID()]);
  return toUniqueHolder(name, hash('sha256', acquisition));
}

const needsHolder = (operation: Operation): operation is Operation & { op: 'keys.acquire' } =>
  operation.op === 'keys.acquire' && !clientSuffix.test(operation.holder);

/** Gives each acquisition in a transaction its own holder. */
export function withUniqueHolders(
  transaction: Transaction,
  context: RouteContext,
  options: WriteOptions,
): Transaction {
  const { compare, success, failure } = transaction;
  if (!success.some(needsHolder) && !failure.some(needsHolder)) return transaction;
  const convert = (operation: Operation): Operation =>
    needsHolder(operation)
      ? { ...operation, holder: createHolder(operation.holder, context, options) }
      : operation;
  return { compare, success: success.map(convert), failure: failure.map(convert) };
}
