import { intersectRanges, type SeqRange } from '../../common/seq-range.ts';
import type { ForwardedToken } from '../../transport/wire/access.ts';
import type { ServerDirectory } from '../connection/server-directory.ts';

const listTimeoutMs = 3000;

export type MissingEntries = {
  /** The entries that every server that has answered lacks. */
  readonly ranges: readonly SeqRange[];
  /** The other servers, which may have them. */
  readonly silentServers: readonly string[];
};

/** Asks every server which journal entries it is known to lack. Never rejects. */
export async function findMissingEntries(
  { connections }: ServerDirectory,
  token?: ForwardedToken,
): Promise<MissingEntries> {
  const replies = await Promise.all(
    connections.map(server =>
      server.listMissingEntries(listTimeoutMs, token).then(
        reply => (reply.refused ? undefined : reply),
        () => undefined,
      ),
    ),
  );
  const answers = replies.filter(reply => reply !== undefined);
  const lastSeq = Math.max(0, ...answers.map(answer => answer.lastSeq));
  const ranges = answers
    // A server that is behind, such as a new member, has no entry after its last.
    .map(answer => {
      const own = intersectRanges(answer.ranges, [{ firstSeq: 1, lastSeq: answer.lastSeq }]);
      return [...own, { firstSeq: answer.lastSeq + 1, lastSeq }];
    })
    .reduce(intersectRanges, [{ firstSeq: 1, lastSeq }]);
  const silentServers = connections.filter((_, at) => !replies[at]).map(({ id }) => id);
  return { ranges, silentServers };
}
