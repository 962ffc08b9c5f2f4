import { type ByteString, encodeUtf8, endOfPrefix } from '../../common/codec/byte-string.ts';
import type { Action, Resource } from '../contract/permission.ts';
import { type KeyRange, lockKey, toKeyRange } from '../kv/reserved.ts';
import type { Grant } from './grant.ts';

/** Resources on which any grant also allows reading, because using them involves reading them. */
const resourcesImplyingRead: ReadonlySet<Resource> = new Set([
  'locks',
  'machines',
  'services',
] as const);

const includesAction = (grant: Grant, action: Action): boolean =>
  grant.action === action ||
  // A worker receives payloads anyway. Submitting and managing jobs involve no other user's content.
  (action === 'read' && (resourcesImplyingRead.has(grant.resource) || grant.action === 'work'));

/** A set of grants, prepared for repeated checks. */
export class Rights {
  readonly isAdmin: boolean;
  readonly #grants: readonly Grant[];
  /** The key ranges granted for each action, sorted by start key. */
  /** Computed on first use, because some checks ask every user only whether it is an admin. */
  readonly #grantedRanges: Partial<Record<Action<'keys'>, readonly KeyRange[]>> = {};

  constructor(grants: readonly Grant[]) {
    this.isAdmin = grants.some(({ action }) => action === 'admin');
    this.#grants = grants;
  }

  #getRanges(action: Action<'keys'>): readonly KeyRange[] {
    this.#grantedRanges[action] ??= toGrantedRanges(this.#grants, action);
    return this.#grantedRanges[action];
  }

  /**
   * Whether a grant allows the action on the key, lock or queue called `name`. If `name` is
   * undefined, a grant with any prefix suffices, and likewise for `action`.
   */
  allows(resource: Resource, action: Action | undefined, name: string | undefined): boolean {
    if (this.isAdmin) return true;
    return this.#grants.some(
      grant =>
        grant.resource === resource &&
        (action === undefined || includesAction(grant, action)) &&
        (name === undefined || name.startsWith(grant.prefix)),
    );
  }

  /** Whether the grants together cover every possible key of the range. */
  covers(action: Action<'keys'>, { start, end }: KeyRange): boolean {
    if (this.isAdmin) return true;
    let firstUncoveredKey = start;
    for (const range of this.#getRanges(action)) {
      if (range.start > firstUncoveredKey) return false;
      if (range.end === undefined) return true;
      if (range.end <= firstUncoveredKey) continue;
      if (end !== undefined && end <= range.end) return true;
      firstUncoveredKey = range.end;
    }
    return false;
  }
}

function toGrantedRanges(
  grants: readonly Grant[],
  targetAction: Action<'keys'>,
): readonly KeyRange[] {
  const prefixes = grants.flatMap(({ resource, action, prefix }): ByteString[] => {
    if (resource === 'keys' && action === targetAction) return [encodeUtf8(prefix)];
    // Clients wait for a lock by watching its reserved key.
    return resource === 'locks' && targetAction === 'read' ? [lockKey(prefix)] : [];
  });
  return prefixes
    .map(start => toKeyRange({ start, end: endOfPrefix(start) }))
    .sort((a, b) => (a.start < b.start ? -1 : 1));
}
