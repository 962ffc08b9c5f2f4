import type { NodeId } from '../../common/types.ts';
import type { View } from '../../consensus/index.ts';
import type { EventLog } from '../../logging/event-log.ts';
import { resolveOutputRoot } from '../../storage/fs/output-root.ts';
import type { ServerStorage } from '../../storage/server-storage.ts';
import type { ServerOptions } from '../core/server-options.ts';
import { TextRecords } from '../mirrors/text-mirror.ts';
import type { LoadedState } from '../snapshot/load-state.ts';

/** Creates the text mirror, or returns undefined if it is disabled. */
export function textRecordsFor(
  { hasTextRecords, dataRoot, nodeId }: ServerOptions,
  storage: ServerStorage<LoadedState>,
  standing: View,
  eventLog: EventLog,
): TextRecords | undefined {
  if (!hasTextRecords) return undefined;
  return new TextRecords({
    self: nodeId as NodeId,
    root: resolveOutputRoot(dataRoot, nodeId),
    servers: standing.identity.listedServers.map(({ id }) => id),
    lineCount: standing.appliedIndex,
    isNew: storage.isNew,
    onKept: path =>
      eventLog.say('info', `the data directory is empty: the old text log is kept as ${path}`),
    standing: () => ({
      term: standing.term,
      commitIndex: standing.commit.index,
      vote: standing.vote,
    }),
    onFailure: ({ message }) => eventLog.say('warn', `stopped writing text records: ${message}`),
  });
}
