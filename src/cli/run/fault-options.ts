import { StartupError } from '../../common/errors/startup-error.ts';
import type { InjectedFaults } from '../../transport/peer/fault-injection.ts';

const unreliableRpcVariable = 'RAFT_UNRELIABLE_RPC';
const forceElectionsVariable = 'RAFT_FORCE_MORE_REELECTION';

/** Reads the fault injection variables. Returns undefined if none is enabled. */
export function readFaultOptions(environment: NodeJS.ProcessEnv): InjectedFaults | undefined {
  const isEnabled = (name: string): boolean => {
    const value = environment[name] ?? '';
    if (value === '1') return true;
    if (value === '' || value === '0') return false;
    throw new StartupError(`${name} is "${value}", expected 1 or 0`);
  };
  const faults = {
    hasBadLinks: isEnabled(unreliableRpcVariable),
    hasMoreElections: isEnabled(forceElectionsVariable),
  };
  return faults.hasBadLinks || faults.hasMoreElections ? faults : undefined;
}

/** Adds the link cuts that `dev` requests over IPC. A server without a parent has none. */
export function withLinkCuts(
  faults: InjectedFaults | undefined,
  cutPeers: ReadonlySet<string>,
): InjectedFaults | undefined {
  if (!process.connected) return faults;
  const isCut = (peer: string): boolean => cutPeers.has(peer);
  return { hasBadLinks: false, hasMoreElections: false, ...faults, isCut };
}

/** Describes the enabled faults for a startup warning, in case they were left on by accident. */
export const describeFaults = ({ hasBadLinks, hasMoreElections }: InjectedFaults): string =>
  [
    ...(hasBadLinks
      ? [`10% of messages are dropped and 10% are delayed (${unreliableRpcVariable})`]
      : []),
    ...(hasMoreElections
      ? [`the leader is muted to force elections (${forceElectionsVariable})`]
      : []),
  ].join('; ');
