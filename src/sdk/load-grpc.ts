import { StartupError } from '../common/errors/startup-error.ts';
import type * as Grpc from './grpc.ts';
import requireGrpc from './require-grpc.cts';

let loaded: typeof Grpc | undefined;

/** Returns the exports of `grpc.ts`. The first call loads them, synchronously. */
export function loadGrpc(): typeof Grpc {
  try {
    loaded ??= (requireGrpc as () => typeof Grpc)();
  } catch (cause) {
    const message =
      `cannot load the gRPC client (${String(cause)}). Node.js 20 and 22 fail here while an ` +
      `import() of a shared module is in progress; add "import 'gossip-raft/preload';" to your program`;
    throw new StartupError(message, { cause });
  }
  return loaded;
}

/** Supplies the exports of `grpc.ts`, so that `loadGrpc` need not load them. */
export function provideGrpc(grpc: typeof Grpc): void {
  loaded = grpc;
}
