import { Readable } from 'node:stream';
import type { ClusterClient } from '../../../client/cluster-client.ts';
import { onAbort } from '../../../common/platform/abort.ts';
import type { WatchChange, WatchFilter, WatchName } from '../../../machines/runtime/registry.ts';
import type { Batch, Batches } from '../../session/subscription.ts';

/** The watch pauses while this many messages, each up to a few MiB, are unread. */
const bufferMaxMessages = 4;

/** Turns a watch into batches that are read on demand. The watch itself handles failover. */
export async function* readWatch<Name extends WatchName, Change>(
  cluster: ClusterClient,
  subject: { readonly machine: Name; readonly filter: WatchFilter<Name>; readonly after: number },
  signal: AbortSignal,
  convert: (change: WatchChange<Name>) => Change,
): Batches<Change> {
  let failure: unknown;
  const buffer = new Readable({
    objectMode: true,
    highWaterMark: bufferMaxMessages,
    read: () => {
      if (!isPaused) return;
      isPaused = false;
      watch.resume();
    },
  });
  let isPaused = false;
  const watch = cluster.watch({
    ...subject,
    onChanges(changes, through) {
      if (buffer.push({ changes, through }) || isPaused) return;
      isPaused = true;
      watch.pause();
    },
    onEnd(error) {
      // Destroying the buffer would drop the changes before the error.
      failure = error;
      buffer.push(null);
    },
  });
  const close = (): void => {
    watch.close();
    buffer.destroy();
  };
  const unsubscribe = onAbort(signal, close);
  try {
    yield { changes: [], through: subject.after };
    for await (const { changes, through } of buffer as AsyncIterable<Batch<WatchChange<Name>>>) {
      yield { changes: changes.map(convert), through };
    }
    throw failure;
  } finally {
    unsubscribe();
    close();
  }
}
