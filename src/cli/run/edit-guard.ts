import { normalizeAddress } from '../../common/addresses.ts';
import type { MemberChange, NodeId } from '../../common/types.ts';
import { getVoters, isDesiredVoter, quorumSize } from '../../consensus/state/quorum.ts';
import type { Config, Member } from '../../consensus/state/types.ts';

/** Edits of one file count together for this long, so that several small ones cannot add up. */
export const editWindowMs = 5 * 60_000;
/** One file may always displace this many non-voters. */
const freeNonVotersMax = 2;

/** The servers in a configuration file, by name. */
export type ListedServers = ReadonlyMap<
  string,
  { readonly address: string; readonly isVoter: boolean }
>;

/** An edit that waits for a majority of the voters or for an admin. */
export type HeldEdit = {
  /** The changes that remove, demote or move a member. */
  readonly displacements: readonly MemberChange[];
  /** The members that earlier edits displaced within `editWindowMs`. */
  readonly earlierIds: readonly NodeId[];
  /** The voters whose files have the edit. */
  readonly supporters: readonly NodeId[];
  readonly voterCount: number;
};

/** Returns the servers in a voter's file, or undefined if they cannot be read. */
export type FetchListedServers = (voter: NodeId) => Promise<ListedServers | undefined>;

/**
 * Limits the effect of one server's configuration file. An edit *displaces* a member if it removes,
 * demotes or moves it. An edit that displaces most voters, or most non-voters, is held until a
 * majority of the voters has it in their files, or until an admin has made those changes.
 */
export class EditGuard {
  readonly #ownId: string;
  #recent: { readonly change: MemberChange; readonly wasVoter: boolean; readonly atMs: number }[] =
    [];
  #heldEditKey: string | undefined;

  constructor(ownId: string) {
    this.#ownId = ownId;
  }

  /** Returns why the changes must wait, or undefined if the caller may propose them now. */
  async check(
    changes: readonly MemberChange[],
    config: Config,
    fetchListedServers: FetchListedServers,
    nowMs: number,
  ): Promise<HeldEdit | undefined> {
    const displacements = changes.filter(change => displaces(change, config));
    // Forget the earlier changes that were refused or undone.
    this.#recent = this.#recent.filter(
      ({ change, atMs }) => nowMs - atMs < editWindowMs && !displaces(change, config),
    );
    const key = JSON.stringify(changes);
    // A held edit stays held. Otherwise time, or an unrelated removal, could release it.
    const isStillHeld = key === this.#heldEditKey && displacements.length > 0;
    if (!isStillHeld && !this.#displacesMost(displacements, config)) {
      this.#heldEditKey = undefined;
      for (const change of displacements) {
        const wasVoter = config.members.some(({ id, isVoter }) => id === change.id && isVoter);
        this.#recent.push({ change, wasVoter, atMs: nowMs });
      }
      return undefined;
    }
    const voters = getVoters(config).map(({ id }) => id);
    const supporters = await this.#findSupporters(voters, displacements, fetchListedServers);
    if (supporters.length >= quorumSize(voters.length)) {
      this.reset();
      this.#recent = [];
      return undefined;
    }
    this.#heldEditKey = key;
    const earlierIds = [...new Set(this.#recent.map(({ change }) => change.id))];
    return { displacements, earlierIds, supporters, voterCount: voters.length };
  }

  /** Forgets the held edit. Call it when the edit is reverted. */
  reset(): void {
    this.#heldEditKey = undefined;
  }

  #displacesMost(displacements: readonly MemberChange[], config: Config): boolean {
    return [true, false].some(isVoter => {
      const group = config.members
        .filter(member => isSettled(member) && member.isVoter === isVoter)
        .map(({ id }) => id);
      const newIds = group.filter(id => displacements.some(change => change.id === id));
      const earlierIds = this.#recent
        .filter(({ wasVoter }) => wasVoter === isVoter)
        .map(({ change }) => change.id);
      const count = new Set([...newIds, ...earlierIds]).size;
      const isMost = count >= quorumSize(new Set([...group, ...earlierIds]).size);
      return newIds.length > 0 && isMost && (isVoter || count > freeNonVotersMax);
    });
  }

  async #findSupporters(
    voters: readonly NodeId[],
    displacements: readonly MemberChange[],
    fetchListedServers: FetchListedServers,
  ): Promise<NodeId[]> {
    // This server's address may come from NET_IFACE, which is in no file.
    const shared = displacements.filter(({ type, id }) => type !== 'put' || id !== this.#ownId);
    const hasEdit = async (voter: NodeId): Promise<boolean> => {
      if (voter === this.#ownId) return true;
      const listed = await fetchListedServers(voter);
      return listed !== undefined && shared.every(change => isListed(change, listed));
    };
    const answers = await Promise.all(voters.map(hasEdit));
    return voters.filter((_, index) => answers[index]);
  }
}

/** Whether the member has joined, and has the role that it keeps. */
const isSettled = (member: Member): boolean =>
  !member.isLeaving &&
  member.directoryId !== undefined &&
  member.isVoter === isDesiredVoter(member);

function displaces(change: MemberChange, { members }: Config): boolean {
  const member = members.find(({ id }) => id === change.id);
  if (member === undefined || !isSettled(member)) return false;
  if (change.type === 'put') return !isSameAddress(change.address, member.address);
  return change.type === 'setVoter' ? member.isVoter && !change.isVoter : true;
}

function isListed(change: MemberChange, listed: ListedServers): boolean {
  const server = listed.get(change.id);
  if (server === undefined) return change.type === 'remove';
  if (change.type === 'put') return isSameAddress(change.address, server.address);
  return change.type === 'setVoter' && server.isVoter === change.isVoter;
}

const isSameAddress = (a: string, b: string): boolean =>
  normalizeAddress(a) === normalizeAddress(b);
