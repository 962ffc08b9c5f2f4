import { ClusterError, isAccessError } from '../../common/errors/cluster-error.ts';
import { startTimeLimit } from '../../common/platform/time-limit.ts';
import { intersectRanges, type SeqRange, type SeqRanges } from '../../common/seq-range.ts';
import type { ClusterClient } from '../cluster-client.ts';
import { ServerCalls } from '../connection/server-calls.ts';
import { ServerDirectory } from '../connection/server-directory.ts';

/** The part of a range that a member can read, or the reason why the member gave no answer. */
export type MemberCopy = { readonly id: string } & (
  | { readonly readable: SeqRanges }
  | { readonly failure: string }
);

/** Makes every member that has joined verify a range of the journal. Needs `cluster:admin`. */
export async function findCopies(
  client: ClusterClient,
  range: SeqRange,
  timeoutMs: number,
): Promise<MemberCopy[]> {
  const timeLeftMs = startTimeLimit(timeoutMs);
  await client.authorize('admin', timeLeftMs());
  const config = await client.currentConfig(timeLeftMs());
  const { clusterName, security } = client.options;
  const directory = new ServerDirectory(clusterName, client.servers, security);
  const calls = new ServerCalls(directory);
  async function ask(id: string): Promise<MemberCopy> {
    try {
      const { readable } = await calls.callServer(id, server =>
        server.checkArchive(range, timeLeftMs()),
      );
      return { id, readable: intersectRanges([range], readable) };
    } catch (error) {
      if (!(error instanceof ClusterError) || isAccessError(error)) throw error;
      return { id, failure: error.message };
    }
  }
  try {
    directory.updateConfig(config);
    const joined = config.members.filter(({ directoryId }) => directoryId !== undefined);
    return await Promise.all(joined.map(({ id }) => ask(id)));
  } finally {
    directory.close();
  }
}
