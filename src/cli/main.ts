#!/usr/bin/env node
import { existsSync } from 'node:fs';
import { disableDebuggerSignal } from '../common/platform/signals.ts';
import { runCachedBundle } from './startup/cached-bundle.ts';

disableDebuggerSignal();

const bundle = new URL('cli.cjs', import.meta.url);

// The bundle calls `require()` on ES modules, which Node.js 21 to 22.11 cannot do. Those versions
// run the unbundled files in dist/src/cli, as does the copy of this file in that directory.
if (process.features.require_module && existsSync(bundle)) {
  await runCachedBundle(bundle);
} else {
  const { runCli } = await import('./run-cli.ts');
  await runCli();
}
