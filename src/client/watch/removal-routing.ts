import type { StreamFilter } from '../../common/journal-filter.ts';
import type { RemovedScope } from '../../common/journal-position.ts';
import { toFloorKey } from '../../machines/journal/floors.ts';
import { PrefixIndex } from './prefix-index.ts';

type Tail = { readonly spec: { readonly filter: unknown } };

const toKey = ({ spec }: Tail): string => toFloorKey(spec.filter as StreamFilter);

/** Yields each tail with each scope that can contain one of its streams. `byPrefix` has all tails. */
export function* matchScopes<Subscriber extends Tail>(
  scopes: readonly RemovedScope[],
  tails: Iterable<Subscriber>,
  byPrefix: PrefixIndex<Subscriber>,
): Generator<readonly [Subscriber, RemovedScope]> {
  const prefixScopes = scopes.filter(({ key }) => !key.endsWith('\0'));
  for (const scope of scopes)
    for (const tail of byPrefix.find([scope.key]))
      if (scope.key.startsWith(toKey(tail))) yield [tail, scope];
  // The deletion of a stream must not cost a step for every tail.
  if (prefixScopes.length === 0) return;
  const index = new PrefixIndex<RemovedScope>();
  for (const scope of prefixScopes) index.add(scope.key, scope);
  for (const tail of tails) for (const scope of index.find([toKey(tail)])) yield [tail, scope];
}
