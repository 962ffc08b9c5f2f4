import { describeCaller } from '../../host/core/describe-caller.ts';
import { etcdError } from '../wire/errors.ts';
import type { EtcdCaller } from './caller.ts';
import { requestTimeoutMs } from './leader-link.ts';
import type { EtcdMember } from './member.ts';

/** Waits for the turn of a read of `rows` keys or leases. Returns undefined if it need not wait. */
export function waitForReadTurn(
  { context }: EtcdMember,
  caller: EtcdCaller,
  rows: number,
): Promise<void> | undefined {
  const turn = context.queries.takeTurn(rows, () => ({
    kind: 'an etcd read',
    caller: describeCaller(context, caller.identify()),
    waitMaxMs: requestTimeoutMs,
  }));
  return turn?.then(hasTurn => {
    if (!hasTurn)
      throw etcdError('tooManyRequests', 'too many expensive reads are waiting; read in pages');
  });
}
