import type * as Grpc from './grpc.ts';
import { withGlobalRequire } from './lend-require.ts';
import requireGrpc from './require-grpc.cts';
import { sharedModules } from './shared-modules.ts';

let loaded: typeof Grpc | undefined;

/** Returns the exports of `grpc.ts`. The first call loads them, synchronously. */
export function loadGrpc(): typeof Grpc {
  loaded ??= withGlobalRequire(() =>
    (requireGrpc as (shared: object) => typeof Grpc)(sharedModules),
  );
  return loaded;
}
