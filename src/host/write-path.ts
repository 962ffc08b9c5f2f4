/*
 * The path of a client's write from the RPC to the leader's log. `server/rpc/writes/put-entries.ts`
 * validates and authorizes a message, and `server/rpc/writes/propose-writes.ts` takes its commands through
 * these stages:
 *
 * 1. Admit (`admitWrites`): reject the writes that the cluster cannot store or apply.
 * 2. Wait for a turn (`WriteScheduler`): only expensive writes wait, and are then admitted again.
 * 3. Run calls (`proposeWrites`): add the effects of custom state machines to the commands.
 * 4. Add claims (`appendWrites`): let waiting workers claim jobs in the same entry.
 * 5. Append (`appendWrites`): pass the entries to the consensus core.
 *
 * Stages 2 to 4 leave an ordinary put as it is. `payloads` are the encoded `commands`, and
 * `callback` receives one result for each.
 */

import type { RequestResult } from '../consensus/state/types.ts';
import type { Command, TransactCommand } from '../machines/runtime/command.ts';
import { type AdmissionRejection, checkAdmission, checkDiskSpace } from './core/admission.ts';
import type { HostContext } from './core/host-context.ts';
import type { WriteScheduler } from './core/write-scheduler.ts';
import type { CommandExecutor } from './custom/command-executor.ts';
import { appendClaims } from './jobs/commands.ts';
import type { JobDispatcher } from './jobs/dispatcher.ts';
import type { UnappliedEnds } from './leases/unapplied-ends.ts';

type AppendContext = Pick<HostContext, 'requests'> & {
  readonly dispatcher: Pick<JobDispatcher, 'takeClaims' | 'onProposed'>;
  readonly unappliedEnds: UnappliedEnds;
};

/** Returns undefined if all transactions are admitted. */
export const admitWrites = (
  context: Parameters<typeof checkAdmission>[0] & { readonly writes: WriteScheduler },
  commands: readonly TransactCommand[],
  sizeBytes: number,
): AdmissionRejection | undefined =>
  checkDiskSpace(context, commands, sizeBytes) ??
  checkAdmission(context, commands) ??
  context.writes.checkCost(commands);

/** Proposes admitted commands as one batch. The executor passes its results to `appendWrites`. */
export function proposeWrites(
  context: AppendContext & { readonly executor: CommandExecutor },
  payloads: readonly Uint8Array[],
  commands: readonly Command[],
  callback: (result: RequestResult) => void,
): void {
  const calls = context.executor.findCalls(commands);
  if (calls.length === 0) appendWrites(context, payloads, commands, callback);
  else context.executor.runCalls(calls, payloads, commands, callback);
}

/** Claims that join the commands need no entry and no replication round of their own. */
export function appendWrites(
  { requests, dispatcher, unappliedEnds }: AppendContext,
  payloads: readonly Uint8Array[],
  commands: readonly Command[],
  callback: (result: RequestResult) => void,
): void {
  const claims = dispatcher.takeClaims(commands);
  const hasClaims = claims.length > 0;
  const entries = hasClaims ? appendClaims(payloads, claims) : payloads;
  let resultCount = 0;
  requests.propose(entries, result => {
    resultCount += 1;
    const isLast = resultCount === payloads.length;
    if (isLast && result.type === 'appended') unappliedEnds.add(commands, result.position.index);
    callback(result);
    if (isLast && hasClaims) dispatcher.onProposed(claims, result);
  });
}
