import { existsSync } from 'node:fs';
import { disableDebuggerSignal } from '../common/platform/signals.ts';
import { runCachedBundle } from './startup/cached-bundle.ts';

disableDebuggerSignal();

const bundle = new URL('cli.cjs', import.meta.url);

// The bundle calls `require()` on ES modules. `--no-require-module` forbids that, and Yarn's
// Plug'n'Play cannot resolve the imports of such a module. In those cases, the unbundled files in
// dist/src/cli run, as they do for the copy of this file in that directory.
const canRequireModules = process.features.require_module && process.versions['pnp'] === undefined;
if (canRequireModules && existsSync(bundle)) {
  await runCachedBundle(bundle);
} else {
  const { runCli } = await import('./run-cli.ts');
  await runCli();
}
