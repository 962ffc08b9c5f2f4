import { encodeFilter } from '../../machines/runtime/query.ts';
import type { WatchName } from '../../machines/runtime/registry.ts';
import type { ServerDirectory } from '../connection/server-directory.ts';
import { type ListGrants, WatchMultiplexer } from './watch-multiplexer.ts';
import { GrpcWatchStream, type WatchControl, type WatchSpec } from './watch-stream.ts';

export type WatchOptions<Name extends WatchName> = WatchSpec<Name> & {
  readonly directory: ServerDirectory;
  readonly listGrants?: ListGrants;
};

/** A watch that delivers each change once and in order, and fails over between servers. */
export class ClusterWatch<Name extends WatchName> {
  readonly #control: WatchControl;

  constructor({ directory, listGrants, ...spec }: WatchOptions<Name>) {
    // Encode the filter only to validate it. A watch on a shared stream never sends its filter to
    // the server.
    encodeFilter(spec.machine, spec.filter);
    this.#control = getMultiplexer(directory).open(spec, listGrants);
  }

  close(): void {
    this.#control.close();
  }

  /** Stops delivery. `resume` continues after the last delivered revision. */
  pause(): void {
    this.#control.pause();
  }

  resume(): void {
    this.#control.resume();
  }
}

const multiplexers = new WeakMap<ServerDirectory, WatchMultiplexer>();

/** Returns the multiplexer for the directory's connections. It is closed with the directory. */
function getMultiplexer(directory: ServerDirectory): WatchMultiplexer {
  const existingMultiplexer = multiplexers.get(directory);
  if (existingMultiplexer !== undefined) return existingMultiplexer;
  const multiplexer = new WatchMultiplexer(spec => new GrpcWatchStream({ ...spec, directory }));
  multiplexers.set(directory, multiplexer);
  directory.register(multiplexer);
  return multiplexer;
}
