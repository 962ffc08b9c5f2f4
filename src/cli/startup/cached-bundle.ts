import { fileURLToPath } from 'node:url';
import { requireWithCodeCache } from './code-cache.ts';
import { resetHeapFlag } from './v8-flags.ts';

/** Runs the CommonJS build of the CLI, with a code cache next to it. */
export async function runCachedBundle(
  bundle: URL,
  { savesOnlyAtExit = false } = {},
): Promise<void> {
  resetHeapFlag();
  const cacheDirectory = fileURLToPath(new URL('code-cache', bundle));
  const { exports, saveCache } = requireWithCodeCache(fileURLToPath(bundle), cacheDirectory);
  // A command either exits, or returns once it is serving and may later be killed.
  process.once('exit', saveCache);
  await (exports as { runCli(): Promise<void> }).runCli();
  if (!savesOnlyAtExit) saveCache();
}
