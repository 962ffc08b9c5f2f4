import type { TransactCommand } from '../../../machines/runtime/command.ts';
import { changesServices, findOwnerError } from '../../../security/owner-check.ts';
import type { Refused } from '../../../transport/generated/gossipraft/Refused.ts';
import type { RpcCaller } from '../../access/rpc-caller.ts';
import type { ServerContext } from '../../core/server-context.ts';
import { createRefusal } from '../rejections.ts';

/**
 * Refuses the transactions that only the owner may send without credentials. The client resends the
 * others. `verifiedCallers` has the caller of each transaction, unless security is off.
 */
export function refuseOtherAccount(
  { credentials }: ServerContext,
  sender: RpcCaller,
  commands: readonly TransactCommand[],
  verifiedCallers: readonly RpcCaller[] = [],
): Refused | undefined {
  const { connection } = sender;
  // A gateway in this process has checked its own caller.
  if (connection === undefined) return undefined;
  const needsOwner = commands
    .flatMap(({ items }) => items)
    .map(
      ({ transaction }, index) =>
        changesServices(transaction) && verifiedCallers[index]?.principal === undefined,
    );
  const error = needsOwner.includes(true) ? findOwnerError(credentials, connection) : undefined;
  if (error === undefined) return undefined;
  const transactions = [...needsOwner.keys()].filter(index => needsOwner[index]);
  return { ...createRefusal('REFUSAL_PERMISSION_DENIED', error), transactions };
}
