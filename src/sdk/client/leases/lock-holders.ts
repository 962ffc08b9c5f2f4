import { ClusterError } from '../../../common/errors/cluster-error.ts';
import { toHolderName } from '../../../common/lock-holder.ts';
import { system } from '../../../common/platform/system.ts';
import type { StreamCall } from '../../session/subscription.ts';
import type { CallOptions } from '../arguments/call-options.ts';
import { all, expect, nonEmptyText } from '../arguments/checks.ts';
import type { ClientSession, HolderBody } from '../transport/transport.ts';

/** The holder of a lock, or the leader of an election. */
export type LockHolder = {
  /** The name that it passed as `holder`, or to `campaign`. */
  readonly holder: string;
  /** Its fencing token. */
  readonly token: number;
};

const holderMaxLength = 200;
export const checkHolder = all(
  nonEmptyText,
  expect(`at most ${holderMaxLength} characters`, name => String(name).length <= holderMaxLength),
);

/** Makes a name unique. The cluster would let two requests with the same name share the lock. */
export function createHolderId(name: string): string {
  // Only the middle of a UUID has fixed bits.
  const uuid = system.randomUUID();
  return `${name}#${uuid.slice(0, 8)}${uuid.slice(-8)}`;
}

export const decodeHolder = ({ holder, token }: HolderBody): LockHolder => ({
  holder: toHolderName(holder).replace(/#[0-9a-f]{16}$/, ''),
  token,
});

export async function readHolder(
  session: ClientSession,
  name: string,
  options: CallOptions,
): Promise<LockHolder | undefined> {
  const body = await session.read(options, (transport, attempt) =>
    transport.getLock(name, attempt),
  );
  return body && decodeHolder(body);
}

/**
 * Yields the current holder and each new one, or undefined when the lock is free. It never goes back
 * in time, but it skips holders that came and went while it was disconnected.
 */
export async function* followHolders(
  session: ClientSession,
  name: string,
  call: StreamCall,
): AsyncGenerator<HolderBody | undefined, void> {
  let last: { readonly revision: number; readonly token: number | undefined } | undefined;
  const events = session.follow(call, async function* (transport, connectTimeoutMs) {
    try {
      yield* transport.watchLock(name, call.signal, connectTimeoutMs);
    } catch (error) {
      // After a compaction or a restore, the next connection starts with the current holder.
      if (!(error instanceof ClusterError) || error.code !== 'forgotten') throw error;
    }
  });
  for await (const { revision, holder = '', token } of events) {
    if (last !== undefined && revision < last.revision) continue;
    const isNew = last === undefined || token !== last.token;
    last = { revision, token };
    if (isNew) yield token === undefined ? undefined : { holder, token };
  }
}
