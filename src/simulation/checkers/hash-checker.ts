import type { NodeId } from '../../consensus/state/types.ts';
import type { OwnCheckpoint } from '../../host/integrity/hash-state.ts';
import type { StateVerifier } from '../../host/integrity/state-verifier.ts';
import { assertInvariant } from '../core/failure.ts';

/** Checks that correct servers have equal state hashes, and never report a difference. */
export class HashChecker {
  readonly #firstByIndex = new Map<number, OwnCheckpoint & { readonly id: NodeId }>();
  readonly #damagedServers = new Set<NodeId>();

  /** Exempts a server whose state a test damages on purpose. */
  expectDivergence(id: NodeId): void {
    this.#damagedServers.add(id);
  }

  check(id: NodeId, { verdict, latestCheckpoint: own }: StateVerifier): void {
    if (this.#damagedServers.has(id)) return;
    if (own !== undefined) this.#checkHash(id, own);
    const isExcused = verdict.type === 'noMajority' && this.#damagedServers.size > 0;
    assertInvariant(
      verdict.type === 'unknown' || verdict.type === 'agrees' || isExcused,
      `the state of ${id} is correct, but its verdict is ${verdict.type}`,
    );
  }

  #checkHash(id: NodeId, own: OwnCheckpoint): void {
    const first = this.#firstByIndex.get(own.index);
    if (first === undefined) this.#firstByIndex.set(own.index, { ...own, id });
    if (first === undefined || first.hash === own.hash) return;
    const sections = own.sectionNames.filter(
      (_, i) => own.sectionBytes[i] !== first.sectionBytes[i],
    );
    assertInvariant(
      false,
      `the state hashes of ${first.id} and ${id} differ at index ${own.index}, in ${sections.join(', ')}`,
    );
  }
}

/** Whether the server has found its state equal to the majority's at `index` or later. */
export const hasVerified = (verifier: StateVerifier | undefined, index: number): boolean =>
  verifier?.verdict.type === 'agrees' && verifier.verdict.index >= index;
