import type { NodeId } from '../../common/types.ts';
import type { View } from '../../consensus/index.ts';
import type { EventLog } from '../../logging/event-log.ts';
import { resolveOutputRoot } from '../../storage/fs/output-root.ts';
import type { ServerStorage } from '../../storage/server-storage.ts';
import type { ServerOptions } from '../core/server-options.ts';
import { TextMirror } from '../mirrors/text-mirror.ts';
import type { LoadedState } from '../snapshot/load-state.ts';

/** Creates the text mirror, or returns undefined if it is disabled. */
export function createTextMirror(
  { hasTextRecords, dataRoot, nodeId }: ServerOptions,
  storage: ServerStorage<LoadedState>,
  view: View,
  eventLog: EventLog,
): TextMirror | undefined {
  if (!hasTextRecords) return undefined;
  return new TextMirror({
    self: nodeId as NodeId,
    root: resolveOutputRoot(dataRoot, nodeId),
    servers: view.identity.listedServers.map(({ id }) => id),
    lineCount: view.appliedIndex,
    isNew: storage.isNew,
    onPreserved: path =>
      eventLog.log('info', `the data directory is empty: the old text log is kept as ${path}`),
    readMetadata: () => ({
      term: view.term,
      commitIndex: view.commit.index,
      vote: view.vote,
    }),
    onFailure: ({ message }) =>
      eventLog.log('warn', `stopped writing logs.txt and dump.txt (--text-records): ${message}`),
  });
}
