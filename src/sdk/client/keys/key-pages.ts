import { type CallOptions, callFields } from '../arguments/call-options.ts';
import {
  exactOptional,
  type FieldChecks,
  integer,
  milliseconds,
  oneOf,
  optional,
} from '../arguments/checks.ts';
import type { ClientSession, KeyPageBody, QueryParameters } from '../transport/transport.ts';

export type KeyReadOptions = CallOptions & {
  /** Reads the keys as of this revision. Defaults to the latest. */
  readonly revision?: number;
  /**
   * `lease` (default) and `quorum` are linearizable. `bounded` allows `maxStalenessMs` of lag, and
   * `local` any lag; both work without a leader.
   */
  readonly consistency?: 'lease' | 'quorum' | 'bounded' | 'local' | undefined;
  /** For `bounded` reads: the maximum age of the data in milliseconds. */
  readonly maxStalenessMs?: number | undefined;
};

export const keyReadFields: FieldChecks<KeyReadOptions> = {
  ...callFields,
  revision: exactOptional(integer(1)),
  consistency: optional(oneOf(['lease', 'quorum', 'bounded', 'local'])),
  maxStalenessMs: optional(milliseconds(1)),
};

export function readKeyPage(
  session: ClientSession,
  parameters: QueryParameters,
  options: KeyReadOptions,
): Promise<KeyPageBody> {
  const { revision, consistency, maxStalenessMs } = options;
  const query = { revision, consistency, maxStalenessMs, ...parameters };
  return session.read(options, (transport, attempt) => transport.listKeys(query, attempt));
}

/** Yields `first` and the pages after it, all as of its revision. */
export async function* followPages(
  session: ClientSession,
  first: KeyPageBody,
  parameters: QueryParameters,
  options: KeyReadOptions,
): AsyncGenerator<KeyPageBody, void> {
  // The cursor contains the revision.
  const { revision: _, ...laterOptions } = options;
  let page = first;
  yield page;
  while (page.cursor !== null) {
    page = await readKeyPage(session, { ...parameters, cursor: page.cursor }, laterOptions);
    yield page;
  }
}
