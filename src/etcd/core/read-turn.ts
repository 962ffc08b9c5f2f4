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
  const { limiter } = context.queries;
  if (limiter.tryStart(rows)) return void limiter.finish(rows);
  const name = describeCaller(context, caller.identify());
  const read = { kind: 'an etcd read', caller: name, rows, waitMaxMs: requestTimeoutMs };
  return limiter.wait(read).then(hasTurn => {
    if (!hasTurn)
      throw etcdError('tooManyRequests', 'too many expensive reads are waiting; read in pages');
    limiter.finish(rows);
  });
}
