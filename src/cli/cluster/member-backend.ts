import type { PutChange } from '../../client/write/change-members.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import type { StatusBody } from '../../sdk/client/transport.ts';

/** Gateways up to 0.4.0 send no conditions. */
export type Membership = Pick<StatusBody, 'members' | 'leader' | 'changes'> &
  Partial<Pick<StatusBody, 'conditions'>>;

/**
 * The requests of the `member` and `leader` commands. A change resolves once a majority has accepted
 * it.
 */
export type MemberBackend = {
  /** Returns the servers whose addresses need not be given, and the source of that list. */
  getConfiguration(): Promise<Pick<LoadedConfiguration, 'nodes' | 'path'>>;
  /** Throws if no member is reachable. */
  getMembership(): Promise<Membership>;
  /** Like `getMembership`, but bears with an outage for at least `timeoutMs`. */
  pollMembership(timeoutMs: number): Promise<Membership>;
  /** If `isVoter` is undefined, a member keeps its role and a new server gets the configured one. */
  add(put: PutChange, isVoter: boolean | undefined): Promise<void>;
  setVoter(name: string, isVoter: boolean): Promise<void>;
  remove(name: string): Promise<void>;
  replace(name: string, replacement: PutChange): Promise<void>;
  /** Lets a member rejoin with an empty data directory. */
  resetDirectory(name: string, force: boolean): Promise<void>;
  /** Returns the new leader. */
  transferLeadership(to: string | undefined): Promise<string>;
};

export const alreadyMemberError = (name: string, problem: string): StartupError =>
  new StartupError(`${problem}; name a new server, or use "gossip-raft member remove ${name}"`);

export const stillRunningError = (name: string): StartupError =>
  new StartupError(
    `${name} is still running and would lose its data if it were replaced; stop ` +
      `${name} first, or pass --force`,
  );
